// Describes the project of `up` or `down` to the managers, which decide whether the stack is that project's.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { cleanPath } from "../../../../proto/base/path.ts";
import type { ProjectClaim, ServiceOutline } from "../../../../proto/gen/stack-projects.ts";
import { type DeployOptions, StackSpec } from "../../../../proto/gen/stacks.ts";
import { NODE_PATH } from "../../../../proto/model/service/project-identity.ts";
import { own } from "../../../docker/compose/location.ts";
import { Notes, Obstacles } from "../../../docker/compose/notes.ts";
import { type StackScope, fullName } from "../../../docker/compose/stack/scope.ts";
import { INACTIVE, RELATIVE, type ServiceMount } from "../../../docker/compose/types.ts";
import { pathInProject } from "../../../docker/compose/up/layout.ts";
import type { OperationClient } from "../../operation.ts";
import { type StackSource, readProject } from "../stack/load.ts";
import { sendStack } from "../stack/send.ts";
import { identityOf } from "./identity.ts";

type Source = StackSource & { readonly name: string };

/** Undefined for a source that is not a project on this host, such as a stored or pasted file. */
export async function claimOf(
  { signal }: Pick<OperationClient, "signal">,
  source: Source,
): Promise<ProjectClaim | undefined> {
  if (source.localProject === undefined) return undefined;
  const { directory, env, isNameDeclared, isNameExplicit } = source.localProject;
  const identity = await identityOf(directory, { env, signal });
  return { identity, isNameExplicit, isNameDeclared, services: isNameExplicit ? [] : outlinesOf(source) };
}

/** Adds the project to a deploy's options. It asks the managers first, so that nothing is built for another's stack. */
export async function withCheckedProject(
  client: OperationClient,
  source: Source & Pick<DeployOptions, "project">,
  options: Partial<DeployOptions>,
): Promise<Partial<DeployOptions>> {
  if (source.project !== undefined) return { ...options, project: source.project };
  const project = await claimOf(client, source);
  // Without services the files are invalid, and the error that loading them gives is more useful.
  if (project !== undefined && project.services.length > 0)
    await sendStack(
      client,
      StackSpec.create({ name: source.name }),
      { ...options, project, dryRun: true },
      () => undefined,
    );
  return { ...options, project };
}

function outlinesOf(source: Source): readonly ServiceOutline[] {
  try {
    const project = readProject(source);
    const { [INACTIVE]: disabled = {}, services = {} } = project.model;
    const model = { ...project.model, services: { ...disabled, ...services } };
    const scope = {
      ...project,
      model,
      stack: source.name,
      notes: new Notes(),
      obstacles: new Obstacles(),
      allowed: [],
    };
    return Object.entries(model.services).map(([key, { image, volumes = [], volumes_from: from = [] }]) => ({
      name: fullName(scope, key),
      image: image || `${source.name}-${key}`.toLowerCase(),
      mounts: Object.fromEntries(volumes.flatMap((mount) => mountEntries(mount, scope))),
      hasVolumesFrom: from.length > 0,
      isDisabled: own(services, key) === undefined,
    }));
  } catch (error) {
    // `down` must work with invalid files, and the managers need the services only for a stack without a project.
    if (isSwarmError(error)) return [];
    throw error;
  }
}

function mountEntries(mount: ServiceMount, scope: StackScope): readonly (readonly [string, string])[] {
  const { source = "", type = "volume" } = mount;
  const target = cleanPath(mount.target ?? "");
  if (mount[RELATIVE] === true) return [[target, pathInProject({ directory: scope.reading.directory, path: source })]];
  if (type === "bind") return [[target, NODE_PATH]];
  if (type !== "volume" || source === "") return [];
  return [[target, fullName(scope, source, own(scope.model.volumes, source) ?? {})]];
}
