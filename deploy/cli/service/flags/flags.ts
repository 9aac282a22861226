// All flags of `service create` and `service update` that set a field: the plain ones from the field table (proto/fields), and the
// custom ones. It adds and applies those with a single value; list-flags.ts does the same for the repeatable ones.

import { type Command, Option } from "commander";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import type { Sections } from "../../../../proto/fields/sections.ts";
import type { CustomKey } from "../../../../proto/fields/table.ts";
import { ContainerSpec, ServiceSpec, TaskSpec } from "../../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { splitWords } from "../../../../proto/parse/words.ts";
import { addSwitch, collect } from "../../options.ts";
import type { Flag, FlagValues, ListFlag, FlagCommand } from "./types.ts";
import {
  HEALTH_CMD,
  LIMIT_MEMORY,
  LIMIT_PIDS,
  MEMORY_SWAP,
  MEMORY_SWAPPINESS,
  addContainerFlags,
  withoutHealth,
} from "./container.ts";
import { fileFlag } from "./files.ts";
import { DEVICES, SECURITY_OPT } from "./isolation.ts";
import { ENV, HOSTS, MOUNTS, PORTS, ULIMITS } from "./lists.ts";
import { REPLICAS, parseServiceMode } from "./mode.ts";
import { NETWORKS } from "./network.ts";
import { CONSTRAINTS, GENERIC_RESOURCES, PREFERENCES } from "./placement.ts";
import { PLAIN_FLAGS } from "./plain-flags.ts";
import { ROUTES } from "./routes.ts";

const ENTRYPOINT: Flag = {
  flag: "--entrypoint <command>",
  help: "Overwrite the default ENTRYPOINT of the image",
  set: (spec, text) => CONTAINER.set(spec, { command: splitWords(text) }),
};

/** "command" marks an argument, or a flag that is neither a Flag nor a ListFlag. The command handles it directly. */
const CUSTOM_FLAGS: {
  readonly [S in keyof Sections]: Readonly<Record<CustomKey<Sections[S]["rows"], "flag">, Flag | ListFlag | "command">>;
} = {
  service: { name: "command", mode: "command", routes: ROUTES },
  mode: { replicas: REPLICAS },
  schedule: {},
  task: { forceUpdate: "command", networks: NETWORKS },
  container: {
    image: "command",
    command: ENTRYPOINT,
    args: "command",
    env: ENV,
    mounts: MOUNTS,
    secrets: fileFlag("secret"),
    configs: fileFlag("config"),
    hosts: HOSTS,
    capabilityAdd: "command",
    capabilityDrop: "command",
    ulimits: ULIMITS,
    noNewPrivileges: SECURITY_OPT,
    seccomp: SECURITY_OPT,
    apparmor: SECURITY_OPT,
    devices: DEVICES,
  },
  health: { test: HEALTH_CMD },
  limits: {
    memoryBytes: LIMIT_MEMORY,
    memorySwapBytes: MEMORY_SWAP,
    memorySwappiness: MEMORY_SWAPPINESS,
    pids: LIMIT_PIDS,
  },
  reservations: { generic: GENERIC_RESOURCES },
  restart: {},
  placement: { constraints: CONSTRAINTS, preferences: PREFERENCES },
  update: {},
  rollback: {},
  endpoint: { ports: PORTS },
};

const FLAGS = [
  ...new Set(Object.values(CUSTOM_FLAGS).flatMap((section) => Object.values<Flag | ListFlag | string>(section))),
  ...PLAIN_FLAGS,
].filter((flag) => typeof flag !== "string");
const VALUE_FLAGS = FLAGS.filter((flag) => "flag" in flag);
export const LIST_FLAGS: readonly ListFlag[] = FLAGS.filter((flag) => "parse" in flag);

export function addFlags(command: Command, subcommand: FlagCommand): Command {
  for (const each of VALUE_FLAGS) {
    const { choices, flag, help } = each;
    const option = new Option(flag, subcommand === "create" ? help : withoutDefault(help));
    if (choices !== undefined) option.choices(choices);
    if (option.isBoolean()) addSwitch(command, { flag, help });
    else command.addOption(option.argParser(parserOf(each)));
  }
  return addContainerFlags(command);
}

function parserOf({ check, isRepeatable = false, set }: Flag) {
  return (value: string, previous: unknown): unknown => {
    if (check !== undefined) check(value);
    else checkOnSample(value, set);
    return isRepeatable ? collect(value, previous as string[] | undefined) : value;
  };
}

/** Defaults do not apply to an update, which changes only the fields whose flags are given. */
function withoutDefault(help: string): string {
  return help.replace(/ \(default [^ )]+\)$/, "");
}

const SAMPLE_SPEC = normalizeServiceSpec(
  ServiceSpec.create({
    mode: parseServiceMode("replicated"),
    task: TaskSpec.create({ container: ContainerSpec.create() }),
  }),
);

/** Validates a value against a sample spec, so that errors are reported before any request. Throws InvalidArgument. */
function checkOnSample(value: string, set: Flag["set"]): void {
  try {
    set(SAMPLE_SPEC, value);
  } catch (error) {
    // FailedPrecondition depends on the actual service, so it is checked later.
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
  }
}

/** Applies the single-value flags to the spec. Throws InvalidArgument, naming the value. */
export function applyFlags(spec: NormalizedServiceSpec, given: FlagValues): NormalizedServiceSpec {
  let changed = spec;
  for (const { flag, set } of VALUE_FLAGS) {
    for (const value of [given[new Option(flag).attributeName()]].flat())
      if (typeof value === "string" || typeof value === "boolean") changed = set(changed, String(value));
  }
  return withoutHealth(changed, given);
}
