// Plans random sequences of edits to a project's binds, and checks where each container finds each path.

import assert from "node:assert/strict";
import { join, relative, resolve } from "node:path";
import { test } from "node:test";
import { sortedBy } from "../../../../../deploy/docker/compose/location.ts";
import { Notes, Obstacles } from "../../../../../deploy/docker/compose/notes.ts";
import type { ServiceMount } from "../../../../../deploy/docker/compose/types.ts";
import { planBinds } from "../../../../../deploy/docker/compose/up/binds.ts";
import type { LocalEntry } from "../../../../../deploy/docker/compose/up/layout.ts";
import { isWithin } from "../../../../../proto/base/path.ts";
import { directoryKey, directoryOfKey } from "../../../../../proto/model/volume/project-volumes.ts";
import { isVolumeName } from "../../../../../proto/model/volume/volume.ts";
import { fc } from "../../../../support/fast-check.ts";
import { projectOf } from "./support/project.ts";

const DIRECTORIES = [".", "./a", "./a/b", "./a/b/c", "./a/d", "./a.b", "./ab", "../x", "../x/y"];
const realOf = (path: string): string => resolve("/app", path.replace("./link", "./a/b"));

const bind = fc.record({
  path: fc.constantFrom(...DIRECTORIES, "./link", "./link/c", "./ab/../a/"),
  mode: fc.constantFrom("ro", "rw"),
  profiles: fc.constantFrom([], [], ["off"]),
});
const edit = fc.record({ binds: fc.array(bind, { minLength: 1, maxLength: 5 }), missing: fc.subarray(DIRECTORIES) });

/** The volume and the path in it, or undefined for project files. */
function storageOf(mounts: readonly ServiceMount[], path: string): string | undefined {
  const covering = mounts.filter(({ target = "" }) => isWithin(path, target));
  const { source = "", target = "", type, volume } = sortedBy(covering, (each) => each.target ?? "").at(-1) ?? {};
  return type === "volume" ? join(source, volume?.subpath ?? "", relative(target, path)) : undefined;
}

test("all services find a written directory in one place, which no edit changes", async () => {
  const property = fc.property(fc.array(edit, { minLength: 2, maxLength: 5 }), (edits) => {
    const existing = new Set<string>();
    const stored = new Map<string, string>();
    for (const { binds, missing } of edits) {
      const services = binds.map(
        ({ mode, path, profiles }, index) =>
          [`s${index}`, { image: "a", profiles, volumes: [`${path}:/m:${mode}`] }] as const,
      );
      const project = projectOf(JSON.stringify({ services: Object.fromEntries(services) }), { isUp: true });
      const scope = { ...project, stack: "shop", notes: new Notes(), obstacles: new Obstacles(), allowed: [] };
      const inspect = (path: string): LocalEntry => ({
        kind: missing.includes(path) ? "missing" : "directory",
        real: realOf(path),
      });
      const plan = planBinds(scope, { inspect, existing: [...existing], changedFiles: [] });
      scope.obstacles.check();
      for (const { path } of plan.volumes.values()) existing.add(path);
      assert.deepEqual(planBinds(scope, { inspect, existing: [...existing], changedFiles: [] }), plan);
      for (const [index, { mode, path }] of binds.entries()) {
        const mounts = plan.model.services?.[`s${index}`]?.volumes;
        if (mounts === undefined) continue;
        assert.ok(mounts.every(({ read_only }) => read_only === (mode === "ro")));
        for (const directory of DIRECTORIES.map(realOf).filter((each) => isWithin(each, realOf(path)))) {
          const storage = storageOf(mounts, join("/m", relative(realOf(path), directory)));
          if (binds.some((each) => each.mode === "rw" && isWithin(directory, realOf(each.path)))) assert.ok(storage);
          assert.equal(storage, stored.get(directory) ?? storage, directory);
          if (storage !== undefined) stored.set(directory, storage);
        }
      }
    }
    assert.equal(new Set(stored.values()).size, stored.size);
  });
  await fc.assert(property, { numRuns: 150 });
});

test("a volume's key is a valid name, and gives back its directory", async () => {
  const unit = fc.constantFrom("a", "_", "x", "2e", "_x2e_", ".", "-", " ", "é", "😀", "{{");
  const name = fc.string({ unit, minLength: 1, maxLength: 4 }).filter((each) => !/^\.\.?$/.test(each));
  const paths = fc.tuple(fc.constantFrom(".", "..", "../.."), fc.array(name, { maxLength: 3 }));
  const property = fc.property(paths, (parts) => {
    const path = parts.flat().join("/");
    assert.ok(isVolumeName(directoryKey(path)));
    assert.equal(directoryOfKey(directoryKey(path)), path);
  });
  await fc.assert(property, { numRuns: 1_000 });
  for (const key of ["data", "dir", "dir.", "dir.a..b", "dir._x61_"]) assert.equal(directoryOfKey(key), undefined);
});
