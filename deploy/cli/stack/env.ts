// `tsswarm env`: the variables that the cluster stores for a stack.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { addAbortSignal } from "node:stream";
import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { count } from "../../../proto/base/text.ts";
import { splitCommas } from "../../../proto/model/image/build-job.ts";
import type { ValueOptions } from "../../../proto/model/service/hidden-values.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { planLines, planSummary } from "../../client/operations/stack/report.ts";
import {
  type StackVariablesRequest,
  changeStackVariables,
  listStackVariables,
  planStackVariables,
  removeStackVariables,
} from "../../client/operations/variables/change.ts";
import { parseDotEnv } from "../../client/operations/variables/dot-env.ts";
import { linesOf, readBounded, readInput } from "../../client/small-files.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, inform, print } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";
import { type Columns, printList } from "../format/list.ts";
import { FORMAT_HELP, collect, showValuesOption } from "../options.ts";
import { addReleaseOptions } from "./deploy-flags.ts";
import type { DeployFlags } from "./deploy.ts";
import { type StackFlag, addStackFlag, projectHere, selectStack } from "./here.ts";
import { showDeployment } from "./progress.ts";

type Flags = DeployFlags & StackFlag & Pick<StackVariablesRequest, "deploy">;

const COLUMNS: Columns = [
  ["NAME", "Name"],
  ["VALUE", "Value"],
];

export function addEnv(env: Command, context: Context): void {
  const changing = (name: string, description: string): Command =>
    addReleaseOptions(addStackFlag(env.command(name).description(description)))
      .option("--ignore <list>", 'Use "unavailable" to deploy beside services that are down', collect)
      .option("--no-deploy", "Only store the change, which takes effect with the next deploy");

  changing("set", "Store variables, and redeploy the running images with them")
    .argument("<variable...>", "NAME=VALUE, or one NAME whose value is read from stdin")
    .action(async (words: readonly string[], flags: Flags) =>
      change(context, flags, { set: await valuesOf(context, words) }),
    );

  changing("unset", "Delete variables, and redeploy the running images without them")
    .option("--all", "Delete all without a deploy, so that the next one reads the local .env again")
    .argument("[variable...]")
    .action(async (unset: readonly string[], flags: Flags & { readonly all?: boolean }) => {
      if (flags.all !== true) return change(context, flags, { unset });
      if (unset.length > 0 || flags.plan === true) throw invalid("--all takes neither names nor --plan");
      const stack = await selectStack(context, flags);
      await removeStackVariables(context, { ...stack, confirm: confirmUnless(context, flags.yes) });
      if (flags.quiet !== true) print(context, `Deleted the variables of stack ${stack.name}`);
    });

  changing("import", "Store the variables of a .env file, and redeploy the running images with them")
    .argument("[file]", 'The default is .env, and "-" is stdin')
    .action(async (typed: string | undefined, flags: Flags) => {
      keepOutOfCoreFiles();
      const file = typed ?? (await defaultFile(context));
      const text = linesOf(file === "-" ? await stdinOf(context) : readBounded(file), file).join("\n");
      await change(context, flags, { set: parseDotEnv({ file, text }, context.env), isImport: true });
    });

  addStackFlag(env.command("ls").alias("list").description("List the variables of a stack"))
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display the names")
    .addOption(showValuesOption())
    .argument("[stack]")
    .action(async (stack: string | undefined, flags: StackFlag & ValueOptions & { readonly format?: string }) => {
      const { name } = await selectStack(context, flags, stack);
      const variables = await listStackVariables(context, { name, showValues: flags.showValues });
      if (variables === undefined) inform(context, `Stack ${name} has no stored variables, and uses the local .env`);
      const rows = (variables ?? []).map((each) => ({ Name: each.name, Value: each.value ?? HIDDEN }));
      printList(context, { rows, columns: COLUMNS, id: "Name" }, flags);
    });
}

async function change(
  context: Context,
  flags: Flags,
  variables: Pick<StackVariablesRequest, "isImport" | "set" | "unset">,
): Promise<void> {
  const request = {
    ...flags,
    ...variables,
    ...(await selectStack(context, flags)),
    ignore: splitCommas(flags.ignore),
    timeoutMs: flags.timeout,
    credentialEnv: context.env,
    confirm: confirmUnless(context, flags.yes),
  };
  const changed = `${count(variables.unset?.length ?? Object.keys(variables.set ?? {}).length, "variable")} of stack ${request.name}`;
  const show = (lines: readonly string[]): void => lines.forEach((line) => print(context, sanitizeText(line)));
  await showDeployment(
    context,
    async (on) => {
      if (flags.plan === true) {
        const { adopted, steps } = await planStackVariables(context, request, on);
        if (adopted.length > 0) show([`Would also store the deployed values of ${adopted.join(", ")}`]);
        const summary = steps === undefined ? `Would change ${changed} without a deploy.` : planSummary(steps);
        show([...(steps === undefined ? [] : [...planLines(steps), ""]), `${summary} Nothing was changed.`]);
        return;
      }
      const { adopted, deployed } = await changeStackVariables(context, request, on);
      if (flags.quiet === true) return;
      if (adopted.length > 0) show([`Also stored the deployed values of ${adopted.join(", ")}`]);
      if (deployed === undefined) show([`Changed ${changed}. The services get that with the next "tsswarm up".`]);
    },
    flags.quiet,
  );
}

async function valuesOf(context: Context, words: readonly string[]): Promise<Readonly<Record<string, string>>> {
  keepOutOfCoreFiles();
  const [first = ""] = words;
  if (words.every((word) => word.includes("=")))
    return Object.fromEntries(words.map((word) => [word.replace(/=.*/s, ""), word.replace(/^[^=]*=/, "")]));
  // The word is not quoted, because it may be a value.
  const usage = "write NAME=VALUE, or pipe the value to a command with one NAME";
  if (words.length > 1 || context.stdin.isTTY === true) throw invalid(`a variable has no value: ${usage}`);
  const value = linesOf(await stdinOf(context), "stdin")
    .join("\n")
    .replace(/\n$/, "");
  // A failed command before the pipe must not empty a password.
  if (value === "") throw invalid(`stdin is empty: ${usage}`);
  return { [first]: value };
}

async function stdinOf(context: Context): Promise<Buffer> {
  return Buffer.from(await readInput(addAbortSignal(context.signal, context.stdin)));
}

async function defaultFile(context: Context): Promise<string> {
  return existsSync(".env") ? ".env" : join((await projectHere(context))?.localProject?.directory ?? ".", ".env");
}
