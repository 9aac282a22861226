// `tsswarm context create` and `tsswarm context import`.

import type { Command } from "commander";
import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import { type Context, inform, print } from "../context.ts";
import { collect } from "../options.ts";
import { readBounded, readInput } from "../../client/small-files.ts";
import { type StoredContext, checkContext, expiryOf, parseContext } from "../../client/contexts/parse.ts";
import type { Env } from "../../client/contexts/selection.ts";
import { hasContext, readContext, writeContext } from "../../client/contexts/store.ts";
import { decodeLeniently } from "../../../proto/base/text-file.ts";

interface CreateOptions {
  readonly docker?: readonly string[];
  readonly from?: string;
  readonly description?: string;
}

export function addCreate(command: Command, context: Context): void {
  command
    .description("Create a context")
    .argument("<name>")
    .option("--description <string>", "Description of the context")
    .option(
      "--docker <list>",
      "The endpoint: host=URL (repeat it for each manager), ca=FILE, cert=FILE, key=FILE",
      collect,
    )
    .option("--from <context>", "Create the context from a named context")
    .action(async (name: string, { description, docker, from }: CreateOptions) => {
      checkUnused(context.env, name);
      if ((docker === undefined) === (from === undefined))
        throw invalid("specify either --docker host=ssh://USER@HOST or --from CONTEXT");
      const base = from === undefined ? endpointOf(docker ?? []) : readContext(context.env, from);
      await writeContext(context.env, name, checkContext({ ...base, description }, "--docker"));
      print(context, name);
      inform(context, `Successfully created context "${name}"`);
    });
}

export function addImport(command: Command, context: Context): void {
  command
    .description("Import a context from the output of 'tsswarm user create' or 'tsswarm context export'")
    .argument("<name>")
    .argument("<FILE|->")
    .option("-f, --force", "Replace an existing context, for example after 'tsswarm user rotate'")
    .action(async (name: string, path: string, { force = false }: { force?: boolean }) => {
      if (hasContext(context.env, name) && !force) checkUnused(context.env, name);
      const imported =
        path === "-" ? parseContext(await readInput(context.stdin), "stdin") : parseContext(readBounded(path), path);
      checkExpiry(context, imported);
      await writeContext(context.env, name, imported);
      print(context, name);
      inform(context, `Successfully imported context "${name}"`);
    });
}

function checkUnused(env: Env, name: string): void {
  if (hasContext(env, name))
    throw new SwarmError(
      "AlreadyExists",
      `context "${name}" already exists: remove it, or use "context import --force"`,
    );
}

function checkExpiry(context: Context, { tls }: StoredContext): void {
  if (tls !== undefined && expiryOf(tls).getTime() < context.now())
    throw invalid(`the client certificate expired at ${expiryOf(tls).toISOString()}: get a new context from an admin`);
}

function endpointOf(given: readonly string[]): object {
  const endpoints: string[] = [];
  const tls: Record<string, string> = {};
  for (const pair of given.flatMap((list) => list.split(","))) {
    const [, key, value = ""] = /^(host|ca|cert|key)=(.+)$/s.exec(pair) ?? [];
    if (key === undefined)
      throw invalid(`invalid --docker value "${pair}": use host=URL, ca=FILE, cert=FILE or key=FILE`);
    if (key === "host") endpoints.push(value);
    else tls[key] = decodeLeniently(readBounded(value));
  }
  return { version: 1, endpoints, tls: Object.keys(tls).length === 0 ? undefined : tls };
}
