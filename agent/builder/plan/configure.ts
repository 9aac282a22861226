// Applies instructions to an image config, both in builds and for a commit's changes. Pure.

import { posix } from "node:path";
import { invalid } from "../../../proto/base/errors.ts";
import { signalNumber } from "../../../proto/base/signals.ts";
import { expandPortRange } from "../../../proto/parse/port-range.ts";
import type { ImageRunConfig } from "../../image/image-config.ts";
import type { Command, Instruction, InstructionOf } from "../dockerfile/types.ts";
import type { Settings } from "./types.ts";
import { ENTRY_COST, type Expander } from "./expander.ts";

export type ConfigInstruction = InstructionOf<Exclude<Instruction["kind"], "ARG" | "RUN" | "COPY" | "ADD">>;

export interface Configured {
  readonly settings: Settings;
  /** The instruction's arguments, as shown in the image history. */
  readonly historyText: string;
}

export function settingsOf(config: ImageRunConfig): Settings {
  return { config, author: "", variables: variablesOf(config), args: [], hasCommand: false };
}

export function configure(settings: Settings, instruction: ConfigInstruction, words: Expander): Configured {
  const { config } = settings;
  const set = (change: ImageRunConfig, historyText: string, more: Partial<Settings> = {}): Configured => ({
    settings: { ...settings, ...more, config: { ...config, ...change } },
    historyText,
  });
  switch (instruction.kind) {
    case "ENV":
    case "LABEL": {
      const pairs = instruction.pairs.map(({ name, value }) => [words.one(name), words.one(value)] as const);
      if (pairs.some(([name]) => name === "")) throw invalid(`${instruction.kind} names can not be blank`);
      const historyText = assignments(pairs).join(" ");
      if (instruction.kind === "LABEL")
        return set({ Labels: { ...config.Labels, ...Object.fromEntries(pairs) } }, historyText);
      const Env = assignments(new Map([...variablesOf(config), ...pairs]));
      return set({ Env }, historyText, { variables: new Map([...settings.variables, ...pairs]) });
    }
    case "CMD": {
      const Cmd = commandOf(instruction.command, config);
      return set({ Cmd }, quoted(Cmd), { hasCommand: true });
    }
    case "ENTRYPOINT": {
      const Entrypoint = commandOf(instruction.command, config);
      return set({ Entrypoint, ...(settings.hasCommand ? {} : { Cmd: null }) }, quoted(Entrypoint));
    }
    case "EXPOSE": {
      const ranges = instruction.words.flatMap(words.several);
      const ports = ranges.flatMap((range) => portsOf(range, words));
      return set({ ExposedPorts: withKeys(config.ExposedPorts, ports) }, `[${ranges.join(" ")}]`);
    }
    case "VOLUME": {
      const paths = instruction.words.map(words.one);
      if (paths.includes("")) throw invalid("VOLUME specified can not be an empty string");
      return set({ Volumes: withKeys(config.Volumes, paths) }, `[${paths.join(" ")}]`);
    }
    case "SHELL":
      return set({ Shell: instruction.words }, `[${instruction.words.join(" ")}]`);
    case "USER": {
      const User = words.one(instruction.value);
      return set({ User }, User);
    }
    case "WORKDIR": {
      const WorkingDir = absolute(words.one(instruction.value), config);
      return set({ WorkingDir }, WorkingDir);
    }
    case "STOPSIGNAL": {
      const StopSignal = words.one(instruction.value);
      if (signalNumber(StopSignal) === undefined) throw invalid(`invalid signal: ${StopSignal}`);
      return set({ StopSignal }, StopSignal);
    }
    case "MAINTAINER":
      return set({}, instruction.value, { author: instruction.value });
    case "ONBUILD":
      return set({ OnBuild: [...(config.OnBuild ?? []), instruction.value] }, instruction.value);
    case "HEALTHCHECK":
      return set({ Healthcheck: instruction.check }, quoted(instruction.check.Test ?? []));
  }
}

export function commandOf(command: Command, { Shell }: ImageRunConfig): readonly string[] {
  if (command.form === "exec") return command.words;
  const shell = Shell ?? [];
  return [...(shell.length > 0 ? shell : ["/bin/sh", "-c"]), ...(command.line === "" ? [] : [command.line])];
}

export function absolute(path: string, { WorkingDir }: ImageRunConfig): string {
  return posix.resolve("/", WorkingDir ?? "", path);
}

export function assignments(pairs: Iterable<readonly [string, string]>): readonly string[] {
  return Array.from(pairs, ([name, value]) => `${name}=${value}`);
}

function variablesOf({ Env }: ImageRunConfig): ReadonlyMap<string, string> {
  return new Map(
    (Env ?? []).map((entry) => {
      const [name = ""] = entry.split("=", 1);
      return [name, entry.slice(name.length + 1)];
    }),
  );
}

/** Parses "80" or "8000-8010/udp". Anything before a colon is the host side, which an image cannot set. */
function portsOf(word: string, { budget }: Expander): readonly string[] {
  const [range = "", protocol = ""] = word.slice(word.lastIndexOf(":") + 1).split("/");
  if (!/^(?:tcp|udp|sctp|)$/i.test(protocol)) throw invalid(`invalid proto: ${protocol}`);
  const ports = expandPortRange(range);
  if (ports.length === 0) throw invalid(`invalid containerPort: ${range}`);
  budget.spend(ports.length * ENTRY_COST);
  return ports.map((port) => `${port}/${protocol.toLowerCase() || "tcp"}`);
}

function withKeys(before: ImageRunConfig["Volumes"], names: readonly string[]): Readonly<Record<string, object>> {
  return { ...before, ...Object.fromEntries(names.map((name) => [name, {}])) };
}

function quoted(words: readonly string[]): string {
  return `[${words.map((word) => JSON.stringify(word)).join(" ")}]`;
}
