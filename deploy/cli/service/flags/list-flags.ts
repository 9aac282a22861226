// Adds and applies the repeatable flags: `--env` at create, `--env-add` and `--env-rm` at update. flags.ts lists them.

import { type Command, Option } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import { CONTAINER } from "../../../../proto/fields/container.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { checkServiceEntries } from "../../../../proto/base/size-limits.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { collect, envFile } from "../../options.ts";
import type { FlagValues, ListFlag, ShellEnv, FlagCommand } from "./types.ts";
import { addCapabilityFlags, changedCapabilities } from "./capability.ts";
import { ENV } from "./lists.ts";
import { parseMountUpdate } from "./parse-mount.ts";
import { LIST_FLAGS } from "./flags.ts";

interface ListChange {
  readonly add: readonly string[];
  readonly remove: readonly string[];
  readonly shell: ShellEnv;
}

/** The items that a value of the -rm flag refers to. */
function matchingItems(flag: ListFlag, items: readonly unknown[], text: string): readonly unknown[] {
  return flag.select?.(items, text) ?? items.filter((item) => flag.matches?.(item, text) ?? flag.key(item) === text);
}

function applyList(
  flag: ListFlag,
  spec: NormalizedServiceSpec,
  { add, remove, shell }: ListChange,
): NormalizedServiceSpec {
  if (add.length === 0 && remove.length === 0) return spec;
  const before = flag.get(spec);
  const removed = new Set(remove.flatMap((text) => matchingItems(flag, before, text)));
  const items = [...before.filter((item) => !removed.has(item)), ...add.flatMap((text) => flag.parse(text, shell))];
  return flag.set(spec, [...new Map(items.map((item) => [flag.key(item), item])).values()]);
}

export function addListFlags(command: Command, subcommand: FlagCommand): Command {
  for (const list of LIST_FLAGS) {
    const { help, name, one: thing, removedBy, short, type = "list" } = list;
    const add = (flag: string, text: string): unknown =>
      command.addOption(
        new Option(`${flag} <${type}>`, text).argParser(collectChecked((value) => void list.parse(value, {}))),
      );
    if (subcommand === "create") add(`${short === undefined ? "" : `${short}, `}--${name}`, help);
    else if (name === "log-opt") add(`--${name}`, help);
    else {
      add(`--${name}-add`, `Add or update ${thing}`);
      const text = `Remove ${thing}${removedBy === undefined ? "" : ` by ${removedBy}`}`;
      command.addOption(
        new Option(`--${name}-rm <list>`, text).argParser(collectChecked((value) => list.checkRemoval?.(value))),
      );
    }
  }
  if (subcommand === "create") command.option("--env-file <list>", "Read in a file of environment variables", collect);
  else
    command.option(
      "--mount-update <mount>",
      "Set single-copy, per-node, multi-writer or shared-storage on the mount at a path (dst=PATH,OPTION)",
      collectChecked((value) => void parseMountUpdate(value)),
    );
  return addCapabilityFlags(command);
}

/** Like `collect`, but checks each value first. */
function collectChecked(check: (text: string) => void): typeof collect {
  return (value, previous) => {
    check(value);
    return collect(value, previous);
  };
}

/** Applies the repeatable flags to the spec. Throws InvalidArgument. */
export function applyListFlags(spec: NormalizedServiceSpec, given: FlagValues, shell: ShellEnv): NormalizedServiceSpec {
  const fromFiles = strings(given["envFile"]).flatMap((path) => {
    const entries = envFile(path, shell);
    checkServiceEntries(entries, `--env-file ${path}`);
    return entries;
  });
  const start = applyList(ENV, spec, { add: fromFiles, remove: [], shell });
  const changed = LIST_FLAGS.reduce((before, flag) => {
    const name = camel(flag.name);
    const add = [...strings(given[name]), ...strings(given[`${name}Add`])];
    return applyList(flag, before, { add, remove: strings(given[`${name}Rm`]), shell });
  }, start);
  const { container: before } = changed.task;
  const capabilities = changedCapabilities(before, { add: strings(given["capAdd"]), drop: strings(given["capDrop"]) });
  return strings(given["mountUpdate"]).reduce(withMountUpdate, CONTAINER.set(changed, capabilities));
}

function withMountUpdate(spec: NormalizedServiceSpec, text: string): NormalizedServiceSpec {
  const { sharedStorage, target, volumePerNode, volumeShared, volumeSingleCopy } = parseMountUpdate(text);
  const { mounts } = spec.task.container;
  const mount = mounts.find((each) => cleanPath(each.target) === cleanPath(target));
  if (mount === undefined) throw invalid(`--mount-update ${text}: service ${spec.name} has no mount at ${target}`);
  // The options describe the data, so they apply to every mount of it.
  const isSame = (each: Mount): boolean =>
    each === mount || (each.source !== "" && each.source === mount.source && each.type === mount.type);
  const updated = (each: Mount): Mount => ({
    ...each,
    sharedStorage: sharedStorage ?? each.sharedStorage,
    volumeShared: volumeShared ?? each.volumeShared,
    volumeSingleCopy: volumeSingleCopy ?? (volumePerNode === true ? undefined : each.volumeSingleCopy),
    volumePerNode: volumePerNode ?? (volumeSingleCopy === true ? undefined : each.volumePerNode),
  });
  return CONTAINER.set(spec, { mounts: mounts.map((each) => (isSame(each) ? updated(each) : each)) });
}

/** Returns a warning for each value of a -rm flag that matches nothing in the spec. */
export function missingRemovals(spec: NormalizedServiceSpec, given: FlagValues): readonly WarningText[] {
  return LIST_FLAGS.flatMap((flag) =>
    strings(given[`${camel(flag.name)}Rm`])
      .filter((text) => matchingItems(flag, flag.get(spec), text).length === 0)
      .map((text) =>
        asWarning("nothing-to-do", `--${flag.name}-rm ${text}: not found in service ${spec.name}, nothing was removed`),
      ),
  );
}

function strings(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : [];
}

function camel(name: string): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
