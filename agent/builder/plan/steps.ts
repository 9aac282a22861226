// Turns one instruction into a step and the settings that follow it. File sources are still unresolved names here.
// Pure.

import { posix } from "node:path";
import { isUrl, redactUrlCredentials } from "../context/source-url.ts";
import type { Command, Instruction, InstructionOf } from "../dockerfile/types.ts";
import { type Arguments, declareArgs } from "./args.ts";
import { absolute, assignments, commandOf, configure } from "./configure.ts";
import { readMounts } from "./mounts.ts";
import type { PlannedStep, RunMount, Settings } from "./types.ts";
import { ENTRY_COST, type Expander, createExpander } from "./expander.ts";

type Effect = Pick<PlannedStep<string>, "action" | "inputs"> & {
  readonly historyText: string;
  readonly settings: Settings;
};

/** Limits a build to a few tens of thousands of steps. */
const STEP_COST = 2_048;

export function planStep(
  before: Settings,
  instruction: Instruction,
  args: Arguments,
): { readonly step: PlannedStep<string>; readonly settings: Settings } {
  const { kind, lines, text } = instruction;
  const { action, inputs, historyText, settings } = effectOf(before, instruction, args);
  // Each step copies the settings, but retains only what its action needs.
  args.budget.process(costOf(settings));
  args.budget.spend(STEP_COST + text.length + (action === undefined ? 0 : JSON.stringify(action).length));
  return { settings, step: { lines, text, action, inputs, createdBy: `${kind} ${historyText}` } };
}

export function costOf({ config, variables }: Settings): number {
  let cost = JSON.stringify(config).length;
  for (const [name, value] of variables) cost += ENTRY_COST + name.length + value.length;
  return cost;
}

function effectOf(settings: Settings, instruction: Instruction, args: Arguments): Effect {
  const words = createExpander({ escape: args.escape, variables: settings.variables }, args.budget);
  if (instruction.kind === "RUN") return runOf(settings, instruction, words);
  if ("sources" in instruction) return copyOf(settings, instruction, words);
  if (instruction.kind === "ARG") {
    const variables = new Map(settings.variables);
    const historyText = declareArgs(variables, instruction, args).join(" ");
    const names = [...new Set([...settings.args, ...instruction.pairs.map(({ name }) => name)])];
    return {
      historyText,
      settings: { ...settings, variables, args: names.filter((name) => variables.has(name)) },
      action: undefined,
      inputs: [],
    };
  }
  const configured = configure(settings, instruction, words);
  const { config } = configured.settings;
  const path = absolute("", config);
  const makes = instruction.kind === "WORKDIR" && path !== "/";
  return { ...configured, inputs: [], action: makes ? { kind: "folder", path, user: config.User ?? "" } : undefined };
}

function runOf(settings: Settings, instruction: InstructionOf<"RUN">, words: Expander): Effect {
  const { args, config, variables } = settings;
  const { isInsecure, network } = instruction;
  const { inputs, mounts } = readMounts(instruction, config, words);
  const { command, scripts } = withHeredocs(instruction);
  const line = commandOf(command, config);
  const shown = assignments(args.map((name) => [name, variables.get(name) ?? ""]));
  const process = { words: line, env: assignments(variables), user: config.User ?? "", dir: absolute("", config) };
  return {
    settings,
    inputs,
    historyText: [...(shown.length > 0 ? [`|${shown.length}`] : []), ...shown, ...line].join(" "),
    action: { kind: "run", ...process, mounts: [...mounts, ...scripts], network, isInsecure },
  };
}

/** A here-document on its own is the script. Any others are passed to the shell. */
function withHeredocs({ command, heredocs }: InstructionOf<"RUN">): {
  readonly command: Command;
  readonly scripts: readonly RunMount[];
} {
  const [first] = heredocs;
  if (first === undefined || command.form === "exec") return { command, scripts: [] };
  if (!/^\d*<<-?\s*(?:[^<\s]+|"[^"]*"|'[^']*')$/.test(command.line.trim())) {
    const line = [command.line, ...heredocs.map(({ content, name }) => content + name)].join("\n");
    return { command: { form: "shell", line }, scripts: [] };
  }
  const { content, name } = first;
  if (!content.startsWith("#!")) return { command: { form: "shell", line: content || "\n" }, scripts: [] };
  const target = `/dev/pipes/${name.replaceAll(/^\.|[^\w.-]/g, "_")}`;
  return { command: { form: "shell", line: target }, scripts: [{ kind: "script", target, content }] };
}

function copyOf(settings: Settings, instruction: InstructionOf<"COPY" | "ADD">, words: Expander): Effect {
  const { from, keepGitDir, kind, link, parents, unpack } = instruction;
  const sources = instruction.sources.map((source) => words.one(source).replace(/^\.\/(?=[^/.])/, ""));
  const heredocs = instruction.heredocs.map(({ content, expands, name }) => ({
    name,
    content: expands ? words.heredoc(content) : content,
  }));
  const written = words.one(instruction.destination);
  const destination = posix.join(absolute(written, settings.config), /(?:^|\/)\.?$/.test(written) ? "/" : "");
  const flags = {
    chown: words.one(instruction.chown),
    chmod: words.one(instruction.chmod),
    checksum: words.one(instruction.checksum),
  };
  const paths = sources.filter((source) => kind === "COPY" || !isUrl(source));
  const historyText = [
    ...Object.entries(flags).flatMap(([name, value]) => (value === "" ? [] : `--${name}=${value}`)),
    ...sources.map(redactUrlCredentials),
    ...heredocs.map(({ name }) => `<<${name}`),
    written,
  ];
  const options = { ...flags, keepGitDir, link, parents, unpack, excludes: instruction.excludes.map(words.one) };
  return {
    settings,
    historyText: historyText.join(" "),
    inputs: paths.length > 0 ? [{ from, paths }] : [],
    action: { kind: "copy", isAdd: kind === "ADD", sources, heredocs, destination, ...options },
  };
}
