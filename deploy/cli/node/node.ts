// `tsswarm node`: defines the subcommands and their flags.

import { type Command, Option } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { nodeJson } from "../../docker/json/objects.ts";
import { type Context, print, warnAll } from "../context.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP, addSwitch, collect, filterOption, filtersOf } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { type TaskListOptions, printTasks } from "../service/tasks.ts";
import { addStats } from "../stats/flags.ts";
import { type AddOptions, addFlags } from "./add-options.ts";
import { drain } from "./drain.ts";
import { listNodes } from "./ls.ts";
import { prettyNode } from "./pretty.ts";
import { type RebootOptions, reboot } from "./reboot.ts";
import { changeRoles, update } from "./update.ts";

export function addNode(command: Command, context: Context, words?: readonly string[]): void {
  const { signal } = context;

  command
    .command("ls")
    .alias("list")
    .description("List nodes in the cluster")
    .addOption(filterOption("id, label, node.label, membership, name, role"))
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display IDs")
    .action((options: Parameters<typeof listNodes>[1]) => listNodes(context, options));

  const add = command.command("add");
  if (words?.includes("add") !== false) addFlags(add);
  add
    .description("Install tsswarm on a host over SSH and join it to the cluster")
    .argument(
      "<[user@]host>",
      "The host, also as ssh://user@host:port. The user is root, or has sudo without a password.",
    )
    .action(async (host: string, options: AddOptions) => (await import("./add.ts")).addHost(context, host, options));

  addStats(command, context, "node");

  command
    .command("inspect")
    .description("Display detailed information on one or more nodes")
    .argument("<self|NODE...>")
    .option("-f, --format <string>", FORMAT_HELP)
    .option("--pretty", "Print the information in a human friendly format")
    .action(async (refs: readonly string[], options: { format?: string; pretty?: boolean }) => {
      const control = await context.control();
      let entries: ReturnType<typeof tunnelEntries> | undefined;
      await inspectObjects(context, {
        refs,
        format: options.format,
        get: async (ref) => {
          const node = normalizeNode(await control.getNode({ ref: await nodeRef(context, ref) }, { signal }));
          if (node.description.tunnel !== undefined) entries ??= tunnelEntries(context);
          return { node, entry: (await entries)?.get(node.id) };
        },
        json: ({ entry, node }) => nodeJson(node, entry),
        pretty: options.pretty === true ? ({ entry, node }) => prettyNode(node, entry) : undefined,
      });
    });

  command
    .command("ps")
    .description("List tasks running on one or more nodes, defaults to current node")
    .argument("[node...]")
    .addOption(filterOption("id, name, desired-state"))
    .option("--format <string>", FORMAT_HELP)
    .option("--no-trunc", "Do not truncate output")
    .option("--no-resolve", "Do not map IDs to Names")
    .option("-q, --quiet", "Only display task IDs")
    .action((refs: readonly string[], options: TaskListOptions) =>
      listNodeTasks(context, refs.length === 0 ? ["self"] : refs, options),
    );

  addSwitch(command.command("update").description("Update a node").argument("<node>"), {
    flag: "--relay",
    help: "Relay traffic between nodes behind NAT, instead of a manager",
  })
    .option("--availability <string>", 'Availability of the node ("active", "pause", "drain")')
    .option("--label-add <list>", 'Add or update a node label ("key=value")', collect)
    .option("--label-rm <list>", "Remove a node label if exists", collect)
    .option("--role <string>", 'Role of the node ("worker", "manager")')
    .action((ref: string, options: Parameters<typeof update>[2]) => update(context, ref, options));

  command
    .command("drain")
    .description("Move tasks off one or more nodes, keeping them running until they are replaced")
    .argument("<node...>")
    .option("--force", "Stop the tasks immediately, as Docker does")
    .option("--move-volumes", "Copy the tasks' volumes to other nodes, so that tasks with data can move too")
    .option("--plan", "Show what would happen to each task without changing anything")
    .option("--wait", "Wait until the tasks run on other nodes, and fail if any cannot")
    .action((refs: readonly string[], options: Parameters<typeof drain>[2]) => drain(context, refs, options));

  const starting = ["all", "force", "plan", "allowDowntime", "monitor"];
  command
    .command("reboot")
    .description("Reboot nodes one at a time, when the cluster can spare them")
    .argument("[node...]")
    .option("--all", "Reboot the nodes that need it")
    .option("--force", "With --all, also reboot nodes that do not need it")
    .option("--plan", "Show the order and the downtime without changing anything")
    .option("--allow-downtime", "Accept the downtime that the plan lists")
    .option("--monitor <duration>", "How long a node must stay healthy before the next one reboots (default 1m)")
    .option("-d, --detach", "Exit without waiting for the reboots")
    .addOption(new Option("--status", "Show the current or latest reboot").conflicts([...starting, "cancel"]))
    .addOption(new Option("--format <string>", "Format of --status").choices(["json"]))
    .addOption(new Option("--cancel", "Stop after the current node").conflicts(starting))
    .action((refs: readonly string[], options: RebootOptions) => reboot(context, refs, options));

  command
    .command("promote")
    .description("Promote one or more nodes to manager in the cluster")
    .argument("<node...>")
    .action((refs: readonly string[]) => changeRoles(context, refs, "manager"));

  command
    .command("demote")
    .description("Demote one or more nodes from manager in the cluster")
    .argument("<node...>")
    .action((refs: readonly string[]) => changeRoles(context, refs, "worker"));

  command
    .command("rm")
    .alias("remove")
    .description("Remove one or more nodes from the cluster")
    .argument("<node...>")
    .option("-f, --force", "Force remove a node from the cluster")
    .action(async (refs: readonly string[], options: { force?: boolean }) => {
      const control = await context.control();
      await forEachRef(context, refs, async (ref) => {
        const request = { ref: await nodeRef(context, ref), force: options.force === true };
        const { warnings } = await control.removeNode(request, { signal });
        warnAll(context, warnings);
        print(context, ref);
      });
    });
}

/** How each node is reached in the tunnel, by ID. Only the leader knows. Empty while no network is encrypted. */
async function tunnelEntries(context: Context): Promise<ReadonlyMap<string, TunnelEntry | undefined>> {
  try {
    const { nodes } = await (await context.control()).getTunnel({}, { signal: context.signal });
    return new Map(nodes.map(({ entry, nodeId }) => [nodeId, entry]));
  } catch (error) {
    // The history that --at reads lacks this call.
    if (isSwarmError(error, "InvalidArgument")) return new Map();
    throw error;
  }
}

async function listNodeTasks(context: Context, refs: readonly string[], options: TaskListOptions): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  const ids: string[] = [];
  await forEachRef(context, refs, async (ref) => {
    const node = await control.getNode({ ref: await nodeRef(context, ref) }, { signal });
    ids.push(node.id);
  });
  if (ids.length === 0) return;
  const filters = [...filtersOf(options.filter), { key: "node", values: ids }];
  const { tasks } = await collectPages(control.listTasks({ filters }, { signal }));
  await printTasks(context, tasks, options);
}
