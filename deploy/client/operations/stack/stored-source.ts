// Describes what a stack is deployed from, for the managers to store. It has no variable's value.

import { relative, sep } from "node:path";
import { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { CLUSTER_LOSSES } from "../../../../proto/model/service/cluster-losses.ts";
import { ALLOWANCES } from "../../../../proto/model/service/privileges.ts";
import { STORED_BYTES_MAX } from "../../../../proto/model/service/stack-versions.ts";
import type { Project } from "../../../docker/compose/load.ts";
import { sortedBy } from "../../../docker/compose/location.ts";
import { relativeBinds } from "../../../docker/compose/up/binds.ts";
import type { ImageOptions } from "../service/prepare.ts";
import type { StackSource } from "./load.ts";

type Request = StackSource &
  ImageOptions & { readonly name: string; readonly build?: unknown; readonly prune?: boolean | undefined };

/** Returns DeployOptions.source. The project must have been converted, which is when it reads its secrets. */
export function storedSourceOf({ model, reading }: Project, request: Request): Uint8Array {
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
  const bytes = StoredSource.encode(source).finish();
  return bytes.length > STORED_BYTES_MAX.source ? new Uint8Array(0) : bytes;
}
