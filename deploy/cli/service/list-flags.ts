// The list-like flags: `--env` at create, `--env-add` and `--env-rm` at update. One table; an entry says how a value is read,
// where it is kept and by which key it is found again.

import { type Command, Option } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { PortConfig, Ulimit } from "../../../proto/gen/specs.ts";
import type { WholeServiceSpec, WholeTaskSpec } from "../../../proto/model/objects.ts";
import { protocolName } from "../../../proto/model/port.ts";
import { parseUlimit } from "../../../proto/model/ulimit.ts";
import { collect, envFile, envOf, labelsOf } from "../options.ts";
import { AFFINITIES, GENERIC_RESOURCES, PLATFORMS, PREFERENCES } from "./flags-placement.ts";
import { fileFlag } from "./flags-files.ts";
import { NETWORKS } from "./flags-network.ts";
import { addCapabilityFlags, changedCapabilities } from "./flags-capability.ts";
import type { Given, Verb } from "./flags.ts";
import { parseMount } from "./parse-mount.ts";
import { parsePublish, parseTarget } from "./parse-port.ts";

type Shell = Readonly<Record<string, string | undefined>>;

export interface ListFlag<T> {
  /** The flag at create; update has NAME-add and NAME-rm. */
  readonly name: string;
  readonly short?: string;
  readonly help: string;
  /** What one of them is called, with its article: "a published port". */
  readonly one: string;
  /** What -rm takes, where that is not the whole entry: "its target port". */
  readonly removedBy?: string;
  /** As docker names the type of the value; absent: "list". */
  readonly type?: string;
  readonly parse: (text: string, shell: Shell) => readonly T[];
  readonly get: (spec: WholeServiceSpec) => readonly T[];
  readonly set: (spec: WholeServiceSpec, items: readonly T[]) => WholeServiceSpec;
  /** Two entries with the same key are the same thing; -rm names it. */
  readonly key: (item: T) => string;
  /** Whether -rm's value names the item. Absent: it is the key. */
  readonly matches?: (item: T, text: string) => boolean;
  /** What else -rm's value may name, where nothing matches it. */
  readonly matchesElse?: (item: T, text: string) => boolean;
  /** Throws InvalidArgument for a value that -rm cannot take. */
  readonly checkRemoval?: (text: string) => void;
}

/** A list flag with its items' type closed in. */
interface AnyListFlag extends Pick<ListFlag<never>, "name" | "short" | "help" | "one" | "removedBy" | "type"> {
  /** Throw InvalidArgument. */
  readonly check: Readonly<Record<"add" | "remove", (text: string) => void>>;
  readonly apply: (spec: WholeServiceSpec, change: ListChange) => WholeServiceSpec;
  /** Is there something that -rm's value names? */
  readonly has: (spec: WholeServiceSpec, text: string) => boolean;
}

interface ListChange {
  readonly add: readonly string[];
  readonly remove: readonly string[];
  readonly shell: Shell;
}

function listFlag<T>(flag: ListFlag<T>): AnyListFlag {
  const matches = flag.matches ?? ((item, text) => flag.key(item) === text);
  const named = (items: readonly T[], text: string): readonly T[] => {
    const found = items.filter((item) => matches(item, text));
    return found.length > 0 ? found : items.filter((item) => flag.matchesElse?.(item, text) === true);
  };
  return {
    ...flag,
    has: (spec, text) => named(flag.get(spec), text).length > 0,
    check: { add: (text) => void flag.parse(text, {}), remove: (text) => flag.checkRemoval?.(text) },
    apply: (spec, { add, remove, shell }) => {
      if (add.length === 0 && remove.length === 0) return spec;
      const before = flag.get(spec);
      const removed = new Set(remove.flatMap((text) => named(before, text)));
      const kept = before.filter((item) => !removed.has(item));
      // A later entry takes the place of an earlier one with the same key.
      const byKey = new Map<string, T>();
      for (const item of [...kept, ...add.flatMap((text) => flag.parse(text, shell))]) byKey.set(flag.key(item), item);
      return flag.set(spec, [...byKey.values()]);
    },
  };
}

type ContainerList = {
  [K in keyof WholeTaskSpec["container"]]-?: WholeTaskSpec["container"][K] extends readonly string[] ? K : never;
}[keyof WholeTaskSpec["container"]];

const identity = (text: string): string => text;
const one = (text: string): readonly string[] => [text];
const withoutBlanks = (text: string): string => text.replace(/\s+/g, "");
const beforeEquals = (text: string): string => text.split("=", 1)[0] ?? "";

function container<K extends keyof WholeTaskSpec["container"]>(
  spec: WholeServiceSpec,
  key: K,
  value: WholeTaskSpec["container"][K],
): WholeServiceSpec {
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, [key]: value } } };
}

function textList(
  field: ContainerList,
  words: Pick<ListFlag<string>, "name" | "help" | "one">,
  extra: Partial<ListFlag<string>> = {},
): ListFlag<string> {
  return {
    ...words,
    parse: one,
    get: (spec) => spec.task.container[field],
    set: (spec, items) => container(spec, field, items),
    key: identity,
    ...extra,
  };
}

type Pair = readonly [key: string, value: string];

function pairs(flag: Omit<ListFlag<Pair>, "parse" | "key">): ListFlag<Pair> {
  return { removedBy: "its key", parse: (text) => Object.entries(labelsOf([text])), key: ([key]) => key, ...flag };
}

/** "name:ip" as docker writes it, kept as "ip name" as /etc/hosts does. */
function parseHost(text: string): readonly string[] {
  const match = /^([^:=]+)[:=](.+)$/.exec(text);
  if (match === null) throw new SwarmError("InvalidArgument", `bad format for --host: "${text}": it must be HOST:IP`);
  return [`${(match[2] ?? "").replace(/^\[|\]$/g, "")} ${match[1] ?? ""}`];
}

const ENV = listFlag(
  textList(
    "env",
    { name: "env", help: "Set environment variables", one: "an environment variable" },
    { short: "-e", parse: (text, shell) => envOf([text], shell), key: beforeEquals },
  ),
);

const LIST_FLAGS: readonly AnyListFlag[] = [
  ENV,
  listFlag(
    pairs({
      name: "label",
      short: "-l",
      help: "Service labels",
      one: "a service label",
      get: (spec) => Object.entries(spec.labels),
      set: (spec, items) => ({ ...spec, labels: Object.fromEntries(items) }),
    }),
  ),
  listFlag(
    pairs({
      name: "container-label",
      help: "Container labels",
      one: "a container label",
      get: (spec) => Object.entries(spec.task.container.labels),
      set: (spec, items) => container(spec, "labels", Object.fromEntries(items)),
    }),
  ),
  listFlag(
    pairs({
      name: "log-opt",
      help: "Logging driver options (max-size, max-file)",
      one: "a logging driver option",
      get: (spec) => Object.entries(spec.task.container.logOptions),
      set: (spec, items) => container(spec, "logOptions", Object.fromEntries(items)),
    }),
  ),
  listFlag(
    pairs({
      name: "sysctl",
      help: "Sysctl options",
      one: "a sysctl option",
      get: (spec) => Object.entries(spec.task.container.sysctls),
      set: (spec, items) => container(spec, "sysctls", Object.fromEntries(items)),
    }),
  ),
  listFlag<string>({
    name: "constraint",
    help: "Placement constraints",
    one: "a placement constraint",
    parse: one,
    get: (spec) => spec.task.placement.constraints,
    set: (spec, constraints) => ({
      ...spec,
      task: { ...spec.task, placement: { ...spec.task.placement, constraints } },
    }),
    key: withoutBlanks,
    matches: (item, text) => withoutBlanks(item) === withoutBlanks(text),
  }),
  listFlag(PREFERENCES),
  listFlag(PLATFORMS),
  listFlag(AFFINITIES),
  listFlag(GENERIC_RESOURCES),
  listFlag({
    name: "mount",
    type: "mount",
    help: "Attach a filesystem mount to the service",
    one: "a mount of a service",
    removedBy: "its target path",
    parse: (text) => [parseMount(text)],
    get: (spec) => spec.task.container.mounts,
    set: (spec, items) => container(spec, "mounts", items),
    key: (mount) => mount.target,
  }),
  listFlag<PortConfig>({
    name: "publish",
    type: "port",
    short: "-p",
    help: "Publish a port as a node port, on every node, or on those with tasks (mode=host)",
    one: "a published port",
    removedBy: "its target port, or by its published one where no target is that",
    parse: parsePublish,
    get: (spec) => spec.endpoint.ports,
    set: (spec, ports) => ({ ...spec, endpoint: { ...spec.endpoint, ports } }),
    key: (port) => `${port.publishedPort}:${port.targetPort}/${protocolName(port.protocol)}/${port.publishMode}`,
    // As docker: by the port inside, whatever it is published as.
    matches: (port, text) => parseTarget(text) === `${port.targetPort}/${protocolName(port.protocol)}`,
    matchesElse: (port, text) => parseTarget(text) === `${port.publishedPort}/${protocolName(port.protocol)}`,
    checkRemoval: (text) => void parseTarget(text),
  }),
  listFlag(NETWORKS),
  listFlag(fileFlag("secret")),
  listFlag(fileFlag("config")),
  listFlag<Ulimit>({
    name: "ulimit",
    type: "ulimit",
    help: "Ulimit options",
    one: "a ulimit option",
    parse: (text) => [parseUlimit(text)],
    get: (spec) => spec.task.container.ulimits,
    set: (spec, items) => container(spec, "ulimits", items),
    key: (limit) => limit.name,
  }),
  listFlag(
    textList(
      "hosts",
      {
        name: "host",
        help: "Set one or more custom host-to-IP mappings (host:ip)",
        one: "a custom host-to-IP mapping (host:ip)",
      },
      // A name alone stands for all its addresses.
      {
        parse: parseHost,
        matches: (item, text) => (text.includes(":") ? item === parseHost(text)[0] : item.endsWith(` ${text}`)),
      },
    ),
  ),
  listFlag(textList("dnsServers", { name: "dns", help: "Set custom DNS servers", one: "a custom DNS server" })),
  listFlag(
    textList("dnsSearch", {
      name: "dns-search",
      help: "Set custom DNS search domains",
      one: "a custom DNS search domain",
    }),
  ),
  listFlag(textList("dnsOptions", { name: "dns-option", help: "Set DNS options", one: "a DNS option" })),
  listFlag(
    textList("groups", {
      name: "group",
      help: "Set one or more supplementary user groups for the container",
      one: "a supplementary user group of the container",
    }),
  ),
];

export function addListFlags(command: Command, verb: Verb): Command {
  for (const { check, help, name, one: thing, removedBy, short, type = "list" } of LIST_FLAGS) {
    const add = (flag: string, text: string): unknown =>
      command.addOption(new Option(`${flag} <${type}>`, text).argParser(gathering(check.add)));
    if (verb === "create") add(`${short === undefined ? "" : `${short}, `}--${name}`, help);
    else if (name === "log-opt") add(`--${name}`, help);
    else {
      add(`--${name}-add`, `Add or update ${thing}`);
      const text = `Remove ${thing}${removedBy === undefined ? "" : ` by ${removedBy}`}`;
      command.addOption(new Option(`--${name}-rm <list>`, text).argParser(gathering(check.remove)));
    }
  }
  if (verb === "create") command.option("--env-file <list>", "Read in a file of environment variables", collect);
  return addCapabilityFlags(command);
}

/** `collect`, of values that pass. */
function gathering(check: (text: string) => void): typeof collect {
  return (value, previous) => {
    check(value);
    return collect(value, previous);
  };
}

/** The spec with the list flags of create or update applied. Throws InvalidArgument. */
export function applyListFlags(spec: WholeServiceSpec, given: Given, shell: Shell): WholeServiceSpec {
  const fromFiles = strings(given["envFile"]).flatMap((path) => envFile(path, shell));
  const start = ENV.apply(spec, { add: fromFiles, remove: [], shell });
  const changed = LIST_FLAGS.reduce((before, flag) => {
    const name = camel(flag.name);
    const add = [...strings(given[name]), ...strings(given[`${name}Add`])];
    return flag.apply(before, { add, remove: strings(given[`${name}Rm`]), shell });
  }, start);
  const { container: before } = changed.task;
  const capabilities = changedCapabilities(before, { add: strings(given["capAdd"]), drop: strings(given["capDrop"]) });
  return { ...changed, task: { ...changed.task, container: { ...before, ...capabilities } } };
}

/** A sentence for each value of a -rm flag that names nothing of the service. */
export function missingRemovals(spec: WholeServiceSpec, given: Given): readonly string[] {
  return LIST_FLAGS.flatMap((flag) =>
    strings(given[`${camel(flag.name)}Rm`])
      .filter((text) => !flag.has(spec, text))
      .map((text) => `--${flag.name}-rm ${text}: service ${spec.name} has no such thing, nothing was removed`),
  );
}

function strings(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : [];
}

function camel(name: string): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
