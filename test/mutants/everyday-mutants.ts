// Disabled rules about a task's data, which the property test of everyday commands must catch.

import type { Edit, Mutant } from "./mutants.ts";

/** `file` is relative to manager/. */
function mutant(it: string, edit: Edit): Mutant {
  return { it, edits: [edit] };
}

export const EVERYDAY_MUTANTS: readonly Mutant[] = [
  mutant("scales onto another copy of a volume", {
    file: "lifecycle/services/split-data.ts",
    find: "homes.length === 0",
    replace: "true",
  }),
  mutant("scales a service that keeps an anonymous volume", {
    file: "lifecycle/services/anonymous-volumes.ts",
    find: "paths.length === 0 || isGlobal(spec)",
    replace: "true",
  }),
  mutant("takes every host path for shared storage", {
    file: "../proto/model/volume/storage.ts",
    find: 'isPerTask(source) ? "none" : unlessDeclared("host")',
    replace: 'isPerTask(source) ? "none" : "shared"',
  }),
  mutant("takes every local device for shared storage", {
    file: "../proto/model/volume/storage.ts",
    find: 'isPerTask(device) ? "none" : unlessDeclared("host")',
    replace: 'isPerTask(device) ? "none" : "shared"',
  }),
  mutant("keeps no anonymous volume", {
    file: "mechanisms/volumes/anonymous.ts",
    find: 'isJob(spec) || spec.anonymousVolumes === "discard"',
    replace: "true",
  }),
  mutant("forgets a kept volume with its service", {
    file: "lifecycle/services/first-volumes.ts",
    find: "service === requested.name",
    replace: 'service === ""',
  }),
  mutant("gives a one-off command a writable stand-in", {
    file: "features/one-off/mounts.ts",
    find: "guarded.get(mount) === false) return Mount.create({ type: Mount_Type.TMPFS, target, readOnly: true })",
    replace: "guarded.has(mount)) return Mount.create({ type: Mount_Type.TMPFS, target })",
  }),
];
