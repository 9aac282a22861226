// Registers the subcommands of `tsswarm service`.

import { type Command, Option } from "commander";
import { hasReason } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import { type NormalizedService, normalizeService } from "../../../proto/model/objects.ts";
import { canarySummary } from "../../../proto/model/routes/canary-text.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { effectiveSettingsJson, serviceJson } from "../../docker/json/objects.ts";
import { mergeJson } from "../../docker/json/swarm/json-paths.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { clusterSettings } from "../../client/queries/cluster-settings.ts";
import { networkNameResolver } from "../../client/queries/network-names.ts";
import { prettyService } from "../../client/describe/service/pretty.ts";
import type { Confirmable } from "../../client/operations/confirm-losses.ts";
import { removeService } from "../../client/operations/service/control.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, collect, filterOption, filtersOf, showValuesOption } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { addStackFlag } from "../stack/here.ts";
import { addStats } from "../stats/flags.ts";
import { runCreate } from "./create.ts";
import type { FlagValues } from "./flags/types.ts";
import { addFlags } from "./flags/flags.ts";
import { MODE_FLAG, MODE_HELP } from "./flags/mode.ts";
import { addListFlags } from "./flags/list-flags.ts";
import { type LogsFlags, showLogs } from "./logs.ts";
import { listServices } from "./ls.ts";
import { listOutdated } from "./outdated.ts";
import { addDetachFlag, addYesFlag } from "./options.ts";
import { PLAN_HELP } from "./plan.ts";
import { addRebalance } from "./rebalance.ts";
import { addRevisions } from "./revisions.ts";
import { scaleServices } from "./scale.ts";
import { addUpdateControl } from "./update-control.ts";
import { type TaskListOptions, printTasks } from "./tasks.ts";
import { runUpdate } from "./update.ts";
import { type RunFlags, runInService } from "./run.ts";
import { addConfirmOption } from "../protected-stacks.ts";

export function addService(command: Command, context: Context, words?: readonly string[]): void {
  const { signal } = context;
  // Defining these flags loads the field table and every parser.
  const withSpecFlags = (name: "create" | "update"): Command => {
    const subcommand = addDetachFlag(command.command(name));
    return words?.includes(name) === false ? subcommand : addListFlags(addFlags(subcommand, name), name);
  };

  withSpecFlags("create")
    .description("Create a new service")
    .option("--name <string>", "Service name")
    .option(MODE_FLAG, MODE_HELP)
    .option("--plan", PLAN_HELP)
    .addOption(showValuesOption())
    .option("-q, --quiet", "Suppress progress output")
    .argument("<image>")
    .argument("[command...]")
    .action((image: string, args: readonly string[], options: FlagValues) =>
      runCreate(context, { image, args, given: options }),
    );

  addYesFlag(withSpecFlags("update"))
    .description("Update a service")
    .option("--image <string>", "Service image tag")
    .option("--args <command>", "Service command args")
    .option("--force", "Force update even if no changes require it, or run a job now")
    .option("--plan", PLAN_HELP)
    .addOption(showValuesOption())
    .option("--rollback", "Rollback to previous specification")
    .option("--canary <uint>", "Update only this many tasks, then wait for `service promote`")
    .option(
      "--canary-traffic <percent>",
      "Send this share of routed requests to the new version, then promote it or roll back",
    )
    .option("--canary-duration <duration>", "How long --canary-traffic compares the versions (default 5m)")
    .option("-q, --quiet", "Suppress progress output")
    .argument("<service>")
    .action((ref: string, options: FlagValues) => runUpdate(context, ref, options));

  command
    .command("ls")
    .alias("list")
    .description("List services")
    .addOption(filterOption("id, label, mode, name"))
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display IDs")
    .addOption(
      new Option("--outdated", "Only list services whose image tag now points to another digest").conflicts("at"),
    )
    .action((options: Parameters<typeof listServices>[1] & { readonly outdated?: true }) =>
      (options.outdated === true ? listOutdated : listServices)(context, options),
    );

  command
    .command("ps")
    .description("List the tasks of one or more services")
    .addOption(filterOption("id, name, node, desired-state"))
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate output")
    .option("--no-resolve", "Do not map IDs to Names")
    .option("-q, --quiet", "Only display task IDs")
    .argument("<service...>")
    .action(async (refs: readonly string[], options: TaskListOptions) => {
      const control = await context.control();
      const services: string[] = [];
      await forEachRef(context, refs, async (ref) => {
        const { id, updateStatus } = await control.getService({ ref }, { signal });
        services.push(id);
        const canary = canarySummary(updateStatus);
        if (canary !== "" && options.quiet !== true && options.format === undefined)
          inform(context, `${ref}: ${canary}`);
      });
      if (services.length === 0) return;
      const filters: Filter[] = [{ key: "service", values: services }];
      for (const { key, values } of filtersOf(options.filter))
        filters.push({
          key,
          values: key === "node" ? await Promise.all(values.map((ref) => nodeRef(context, ref))) : values,
        });
      const { tasks } = await collectPages(control.listTasks({ filters }, { signal }));
      await printTasks(context, tasks, options);
    });

  command
    .command("inspect")
    .description("Display detailed information on one or more services")
    .option("-f, --format <string>", FORMAT_HELP)
    .option("--pretty", "Print the information in a human friendly format")
    .argument("<service...>")
    .action(async (refs: readonly string[], options: { format?: string; pretty?: boolean }) => {
      const control = await context.control();
      const named = options.pretty === true ? await networkNameResolver(context) : undefined;
      const cluster = await clusterSettings(context);
      await inspectObjects<NormalizedService>(context, {
        refs,
        format: options.format,
        get: async (ref) => normalizeService(await control.getService({ ref }, { signal })),
        json: (service) => mergeJson(serviceJson(service), effectiveSettingsJson(service, cluster)),
        pretty:
          named === undefined
            ? undefined
            : (service) => prettyService({ ...service, spec: named(service.spec) }, context.now(), cluster),
      });
    });

  addYesFlag(addDetachFlag(command.command("scale").description("Scale one or multiple replicated services")))
    .argument("<service=replicas...>")
    .action(async (pairs: readonly string[], options: { detach?: boolean; yes?: boolean }) =>
      scaleServices(context, pairs, options),
    );

  addStackFlag(command.command("run"))
    .description("Run a job now, or a one-off command with a service's image, settings and secrets")
    .option("-d, --detach", "Start a job's run without waiting for its result")
    .option("-i, --interactive", "Keep STDIN open")
    .option("-t, --tty", "Allocate a pseudo-TTY")
    .option("-e, --env <variable>", "Set environment variables", collect)
    .option("--env-file <list>", "Read in a file of environment variables", collect)
    .option("--entrypoint <command>", "Replace the entrypoint and the default arguments")
    .option("-u, --user <user>", 'Username or UID (format: "<name|uid>[:<group|gid>]")')
    .option("-w, --workdir <dir>", "Working directory inside the container")
    .option("--with-volumes", "Also mount the service's exclusive volumes, if no task uses them")
    .option(
      "--at <time>",
      "Start the service on a throwaway copy of its data at this time (e.g. 10m), and run the command in it",
    )
    .option("--with-networks", "With --at, attach the service's networks instead of only loopback")
    .option("--empty <path>", "With --at, replace the mount at this path with an empty directory", collect)
    .argument("<service>")
    .argument("[command...]")
    .action((ref: string, args: readonly string[], flags: RunFlags) => runInService(context, { ref, args, flags }));

  addStats(command, context, "service");

  command
    .command("logs")
    .description("Fetch the logs of a service or task")
    .option("-f, --follow", "Follow log output")
    .option("-n, --tail <string>", "Number of lines to show from the end of the logs", "all")
    .option(
      "--since <string>",
      "Show logs since timestamp (e.g. 2026-01-02T13:23:37Z) or relative (e.g. 42m for 42 minutes)",
    )
    .addOption(
      new Option("--grep <text>", "Search for lines that contain this text, ignoring case").conflicts([
        "follow",
        "details",
      ]),
    )
    .addOption(
      new Option("--until <string>", "Search for lines up to a timestamp or relative time").conflicts([
        "follow",
        "details",
      ]),
    )
    .option("-t, --timestamps", "Show timestamps")
    .option("--details", "Show extra details provided to logs")
    .option("--raw", "Do not neatly format logs")
    .option("--no-task-ids", "Do not include task IDs in output")
    .option("--no-trunc", "Do not truncate output")
    .option("--no-resolve", "Do not map IDs to Names in output")
    .argument("<service|task>")
    .action((ref: string, options: LogsFlags) => showLogs(context, ref, options));

  addRevisions(command, context);
  addUpdateControl(command, context);
  addRebalance(command, context);

  addConfirmOption(command.command("rm"), context)
    .alias("remove")
    .description("Remove one or more services")
    .option("-y, --yes", "Do not ask before ending the backups or replicas of data in use")
    .argument("<service...>")
    .action((refs: readonly string[], { yes }: { yes?: boolean }) => removeServices(context, refs, yes));
}

/** Those that need a confirmation go last, because the other users of their data may be among the rest. */
async function removeServices(context: Context, refs: readonly string[], yes: boolean | undefined): Promise<void> {
  const remove = async (ref: string, confirm?: Confirmable["confirm"]): Promise<void> => {
    await removeService(context, { ref, confirm }, ({ message }) => warn(context, message));
    print(context, ref);
  };
  const deferred: string[] = [];
  await forEachRef(context, refs, (ref) =>
    remove(ref).catch((error: unknown) => {
      if (!hasReason(error, "protection-ends")) throw error;
      deferred.push(ref);
    }),
  );
  await forEachRef(context, deferred, (ref) => remove(ref, confirmUnless(context, yes)));
}
