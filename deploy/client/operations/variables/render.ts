// Renders a release's stored source without its project. Local inputs get stand-ins, so the result cannot be deployed,
// and only its difference from another rendering counts.

import { resolve } from "node:path";
import { equalValues } from "../../../../proto/base/equal.ts";
import { notFound } from "../../../../proto/base/errors.ts";
import { decodeLeniently } from "../../../../proto/base/text-file.ts";
import type { Rendering, StoredSource } from "../../../../proto/gen/stack-versions.ts";
import type { StackFile, StackSpec } from "../../../../proto/gen/stacks.ts";
import { ALLOWANCES } from "../../../../proto/model/service/privileges.ts";
import { loadProject } from "../../../docker/compose/load.ts";
import { mapNamed, own } from "../../../docker/compose/location.ts";
import { Notes, Obstacles } from "../../../docker/compose/notes.ts";
import type { Files } from "../../../docker/compose/read-context.ts";
import { fullName } from "../../../docker/compose/stack/scope.ts";
import { stackOf } from "../../../docker/compose/stack/stack.ts";
import { planBinds, relativeBinds } from "../../../docker/compose/up/binds.ts";
import { withSidecars } from "../../../docker/compose/up/sidecars.ts";
import { contentVariables, usedVariables } from "../../../docker/compose/variables.ts";

export interface Rendered {
  readonly spec: StackSpec;
  /** What only a project can provide, by a description such as "the build of service web". */
  readonly builds: ReadonlyMap<string, unknown>;
  /** The same for relative binds, and the files of secrets and configs. */
  readonly local: ReadonlyMap<string, unknown>;
  /** The variables that the files look up. */
  readonly used: ReadonlySet<string>;
  /** By a secret's name, the variable that is its content. */
  readonly secretVariables: ReadonlyMap<string, string>;
}

const STAND_IN = "stand-in for a local input";

/** Throws SwarmError if the files are invalid with these variables, or need a file that is not recorded. */
export function render(stack: string, source: StoredSource, rendering: Rendering): Rendered {
  const { allow, build, ignore, profiles, up } = source;
  const directory = resolve(rendering.directory || "/project");
  const withheld = Object.fromEntries(rendering.withheld.map((name) => [name, STAND_IN]));
  const project = loadProject({
    paths: source.files.map(({ name }) => name),
    cwd: directory,
    files: recordedFiles(directory, [...source.files, ...rendering.files]),
    env: { HOME: directory, ...withheld, ...rendering.values },
    dotEnv: rendering.dotEnv?.values ?? {},
    envFiles: [],
    profiles,
    interpolates: true,
    name: stack,
    isUp: up,
  });
  const scope = { ...project, stack, notes: new Notes(), obstacles: new Obstacles(), allowed: [] };
  const { model } = up
    ? planBinds(
        { ...scope, model: withSidecars(scope) },
        { inspect: (path) => ({ kind: "directory", real: resolve(directory, path) }), existing: [], changedFiles: [] },
      )
    : project;
  const { spec } = stackOf({ ...project, model }, stack, {
    build,
    ignore,
    allow: ALLOWANCES.filter((each) => allow.includes(each)),
  });
  project.reading.losses.check(ignore);
  const binds = mapNamed(project.model.services, (service) => (up ? relativeBinds({ service }) : []));
  const local = new Map<string, unknown>([
    ...Object.entries(binds).map(([key, mounts]) => [`the local paths of service ${key}`, mounts] as const),
    ...(["secret", "config"] as const).flatMap((kind) =>
      Object.entries(model[`${kind}s`] ?? {}).flatMap(([key, each]) =>
        each.file === undefined ? [] : [[`the file of ${kind} ${key}`, [each.file, each.name]] as const],
      ),
    ),
  ]);
  const secrets = contentVariables(project)
    .filter(({ kind }) => kind === "secret")
    .map(({ key, name }) => [fullName(scope, key, own(model.secrets, key)), name] as const);
  // Even a release that built nothing, such as a promotion, cannot give a build argument to its images.
  const builds = Object.entries(up || build ? (model.services ?? {}) : {}).flatMap(([key, service]) => {
    if (service.build === undefined) return [];
    const args = mapNamed(service.build.args, (value, name) => value ?? own(project.reading.env, name));
    return [[`the build of service ${key}`, { ...service.build, args, image: build && service.image }] as const];
  });
  const complete = { ...spec, secrets: spec.secrets.map(withoutStandIn), configs: spec.configs.map(withoutStandIn) };
  return {
    spec: complete,
    builds: new Map(builds),
    local,
    used: usedVariables(project),
    secretVariables: new Map(secrets),
  };
}

/** Describes the builds, or the other local inputs, that differ. */
export function changedInputs(kind: "builds" | "local", [from, to]: readonly [Rendered, Rendered]): readonly string[] {
  const all = new Set([...from[kind].keys(), ...to[kind].keys()]);
  return [...all].filter((what) => !equalValues(from[kind].get(what), to[kind].get(what)));
}

/** Invariant: a stand-in never becomes the content of a secret or config. */
function withoutStandIn(file: StackFile): StackFile {
  return Buffer.from(STAND_IN).equals(file.data) ? { ...file, data: Buffer.alloc(0), keepsContent: true } : file;
}

function recordedFiles(directory: string, files: StoredSource["files"]): Files {
  const texts = new Map(files.map(({ data, name }) => [resolve(directory, name), data]));
  return {
    bytes: () => Buffer.from(STAND_IN),
    isRegular: () => false,
    text: (path) => {
      const data = texts.get(path);
      if (data === undefined) throw notFound("the release does not have this file");
      return decodeLeniently(data)
        .replace(/^\uFEFF/, "")
        .replaceAll("\r\n", "\n");
    },
  };
}
