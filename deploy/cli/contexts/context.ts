// `tsswarm context`: the subcommands that list, select and remove saved contexts.

import type { Command } from "commander";
import { errorText, invalid, isSwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { Json } from "../../docker/json/value.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { type ListOptions, type Row, printList } from "../format/list.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP } from "../options.ts";
import { addCreate, addImport } from "./create.ts";
import { addExport } from "./export.ts";
import { addLogin } from "./login.ts";
import { expiryOf, parseContext } from "../../client/contexts/parse.ts";
import {
  DATA_VARIABLE,
  DEFAULT_CONTEXT,
  type Env,
  type Target,
  savedContext,
  select,
} from "../../client/contexts/selection.ts";
import { contextNames, hasContext, readContext, removeContext, useContext } from "../../client/contexts/store.ts";

export function addContext(command: Command, context: Context): void {
  const { env } = context;
  /** As in Docker, a host that is given directly counts as the default context. */
  const current = (): string => {
    const selection = select({ ...command.parent?.opts<Omit<Target, "env">>(), env });
    return selection.kind === "context" ? selection.name : selection.kind === "data" ? DATA_VARIABLE : DEFAULT_CONTEXT;
  };
  addCreate(command.command("create"), context);
  addImport(command.command("import"), context);
  addLogin(command.command("login"), context);
  addExport(command.command("export"), context);

  command
    .command("use")
    .description("Set the current context")
    .argument("<context>")
    .action(async (name: string) => {
      readContext(env, name);
      await useContext(env, name);
      print(context, name);
      inform(context, `Current context is now "${name}"`);
      warnOfOverride(context);
    });

  command
    .command("show")
    .description("Print the name of the current context")
    .action(() => {
      print(context, current());
      warnOfOverride(context);
    });

  command
    .command("ls")
    .alias("list")
    .description("List contexts")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only show context names")
    .action(async (options: ListOptions) => {
      const inUse = current();
      const rows = (await contextNames(env)).map((name) => ({ Current: name === inUse, ...rowOf(context, name) }));
      const columns = [
        ["NAME", "Name", ({ Current, Name }: Row) => `${String(Name)}${Current === true ? " *" : ""}`],
        ["DESCRIPTION", "Description"],
        ["DOCKER ENDPOINT", "DockerEndpoint"],
        ["ERROR", "Error"],
      ] as const;
      printList(context, { rows, columns, id: "Name" }, options);
      warnOfOverride(context);
    });

  command
    .command("inspect")
    .description("Display detailed information on one or more contexts")
    .argument("[context...]")
    .option("-f, --format <string>", "Format output using a Go template, or 'json'")
    .action((names: readonly string[], { format }: { format?: string }) =>
      inspectObjects(context, {
        refs: names.length === 0 ? [current()] : names,
        format,
        get: (name) => Promise.resolve(name).then(() => contextJson(env, name)),
        json: (json) => json,
      }),
    );

  command
    .command("rm")
    .alias("remove")
    .description("Remove one or more contexts")
    .argument("<context...>")
    .option("-f, --force", "Force the removal of a context in use")
    .action(async (names: readonly string[], { force = false }: { force?: boolean }) => {
      for (const name of names)
        try {
          await remove(env, name, force);
          print(context, name);
        } catch (error) {
          if (!isSwarmError(error)) throw error;
          inform(context, error.message);
          context.exit(1);
        }
    });
}

async function remove(env: Env, name: string, force: boolean): Promise<void> {
  if (name === DEFAULT_CONTEXT) throw invalid(`context "${name}" cannot be removed`);
  if (!hasContext(env, name) && !force) throw notFound(`context "${name}" does not exist`);
  const isCurrent = savedContext(env) === name;
  if (isCurrent && !force) throw preconditionError(`context "${name}" is in use, set -f flag to force remove`);
  await removeContext(env, name);
  if (isCurrent) await useContext(env, DEFAULT_CONTEXT);
}

function rowOf(context: Context, name: string): Row {
  try {
    const { description = "", endpoints, tls } = readContext(context.env, name);
    const isExpired = tls !== undefined && expiryOf(tls).getTime() < context.now();
    const problem = isExpired ? "the client certificate has expired" : "";
    return { Description: description, DockerEndpoint: endpoints.join(","), Error: problem, Name: name };
  } catch (error) {
    return { Description: "", DockerEndpoint: "", Error: errorText(error), Name: name };
  }
}

/** Docker's form, plus all hosts and the expiry. It never includes the key. */
function contextJson(env: Env, name: string): Json {
  const { description, endpoints, tls } =
    name === DATA_VARIABLE && env[name] !== undefined
      ? parseContext(Buffer.from(env[name]), name)
      : readContext(env, name);
  return {
    Name: name,
    Metadata: description === undefined ? {} : { Description: description },
    Endpoints: { docker: { Host: endpoints[0] ?? "", Hosts: [...endpoints], SkipTLSVerify: false } },
    TLSMaterial: tls === undefined ? {} : { docker: ["ca.pem", "cert.pem", "key.pem"] },
    ExpiresAt: tls === undefined ? null : expiryOf(tls).toISOString(),
  };
}

function warnOfOverride(context: Context): void {
  const name = ["TSSWARM_HOST", "TSSWARM_CONTEXT", DATA_VARIABLE].find((each) => context.env[each] !== undefined);
  if (name !== undefined)
    warn(
      context,
      asWarning(
        "environment-overrides",
        `Warning: ${name} environment variable overrides the active context. To use a context, either set the global --context flag, or unset ${name} environment variable.`,
      ),
    );
}
