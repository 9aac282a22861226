// Describes what a stack is deployed from, for the managers to store.

import { relative, sep } from "node:path";
import { type Rendering, StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { CLUSTER_LOSSES } from "../../../../proto/model/service/cluster-losses.ts";
import { ALLOWANCES } from "../../../../proto/model/service/privileges.ts";
import { type VariableValues, pickVariables } from "../../../../proto/model/service/stack-variables.ts";
import { STORED_BYTES_MAX } from "../../../../proto/model/service/stack-versions.ts";
import type { Project } from "../../../docker/compose/load.ts";
import { own, sortedBy } from "../../../docker/compose/location.ts";
import { relativeBinds } from "../../../docker/compose/up/binds.ts";
import { contentVariables, textVariables } from "../../../docker/compose/variables.ts";
import type { ImageOptions } from "../service/prepare.ts";
import type { StackSource } from "./load.ts";

type Request = StackSource &
  ImageOptions & { readonly name: string; readonly build?: unknown; readonly prune?: boolean | undefined };

/** Returns DeployOptions.source. The project must have been converted, which is when it reads its secrets. */
export function storedSourceOf(project: Project, request: Request): Uint8Array {
  const { model, reading } = project;
  const { dialect, directory, env, files, used } = reading;
  const nameOf = (path: string): string => (path === "-" ? "stdin" : relative(directory, path).replaceAll(sep, "/"));
  const isImplied = (name: string): boolean =>
    name === "COMPOSE_PROJECT_NAME" && dialect === "compose" && env[name] === request.name;
  const variables = [...used.variables]
    .filter(([name]) => !isImplied(name))
    .map(([name, { isSet }]) => ({ name, isSet }));
  const binds = Object.entries(model.services ?? {}).filter(([, service]) => relativeBinds({ service }).length > 0);
  const source: StoredSource = {
    files: used.paths.map((path) => ({ name: nameOf(path), data: files.bytes(path) })),
    variables: sortedBy(variables, ({ name }) => name),
    localInputs: sortedBy(
      [...used.inputs.values(), ...binds.map(([key]) => ({ kind: "bind", key, isExecutable: false }))],
      ({ key, kind }) => `${kind} ${key}`,
    ),
    profiles: used.profiles.filter((name) => name !== ""),
    allow: ALLOWANCES.filter((each) => request.allow?.includes(each)),
    ignore: [...reading.losses.settings(), ...CLUSTER_LOSSES.filter((each) => request.ignore?.includes(each))],
    up: reading.isUp,
    build: request.build !== undefined || request.basedOn?.build === true,
    prune: request.prune === true,
    withRegistryAuth: request.withRegistryAuth ?? request.basedOn?.withRegistryAuth ?? false,
    resolveImage: request.resolveImage ?? "always",
  };
  return encodeSource({ ...source, rendering: renderingOf(project, { nameOf, stored: request.stored }) });
}

/** What is too large is left out: first the rendering, then everything. */
export function encodeSource(source: StoredSource): Uint8Array {
  const bytes = StoredSource.encode(source).finish();
  if (bytes.length <= STORED_BYTES_MAX.source) return bytes;
  return source.rendering === undefined ? new Uint8Array(0) : encodeSource({ ...source, rendering: undefined });
}

/** Sorts them, because equal sources must have equal bytes. */
export function inOrder(values: VariableValues): VariableValues {
  return Object.fromEntries(sortedBy(Object.entries(values), ([name]) => name));
}

function renderingOf(
  project: Project,
  { nameOf, stored }: Pick<Request, "stored"> & { readonly nameOf: (path: string) => string },
): Rendering {
  const { directory, env, used } = project.reading;
  // A secret that only builds use is no input of the stack, and stays on this host.
  const { recorded = [], withheld = [] } = Object.groupBy(contentVariables(project), ({ key, kind, name }) =>
    used.inputs.has(`${kind} ${key}`) && own(env, name) !== undefined ? "recorded" : "withheld",
  );
  const names = new Set([...textVariables(project), ...recorded.map(({ name }) => name)]);
  const files = [...used.texts]
    .filter(([path]) => !used.paths.includes(path))
    .map(([path, text]) => ({ name: nameOf(path), data: Buffer.from(text) }));
  const isPortable = !names.has("PWD") && !files.some(({ name }) => name.startsWith("../"));
  return {
    values: inOrder(pickVariables(env, (name) => names.has(name))),
    dotEnv: used.dotEnv && { values: inOrder(used.dotEnv) },
    stored: stored && { values: inOrder(stored) },
    files,
    directory: isPortable ? "" : directory,
    withheld: withheld.map(({ name }) => name),
  };
}
