// Loads a project for `up`. It continues past obstacles, so the result is complete only if there are none.

import { existsSync } from "node:fs";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { Notes, Obstacles } from "../../../docker/compose/notes.ts";
import { type StackScope, fullName } from "../../../docker/compose/stack/scope.ts";
import type { ConvertedStack } from "../../../docker/compose/stack/stack.ts";
import { INACTIVE } from "../../../docker/compose/types.ts";
import { withChosenBuilds } from "../../../docker/compose/up/builds.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type PromotedStack, withEarlierPromotions, withImagesFrom } from "../promotion/apply.ts";
import { newPrivileges } from "../settings/change.ts";
import { consentedBuilds } from "../stack/build-consent.ts";
import { deployedServices } from "../stack/deployed.ts";
import { loadStack, readProject } from "../stack/load.ts";
import type { PrepareRequest } from "../stack/prepare.ts";
import { storedSourceOf } from "../stack/stored-source.ts";
import { checkAbsoluteBinds } from "./absolute-binds.ts";
import { type ScannedBinds, scanBinds } from "./binds.ts";
import { localPaths } from "./local-paths.ts";
import { withPerNodeSeeds } from "./per-node-seeds.ts";

/** The mounts in its spec are incomplete until `withStoredBinds`. */
export interface LoadedProject extends ConvertedStack, PromotedStack {
  readonly scope: StackScope;
  readonly source: Uint8Array;
  readonly binds: ScannedBinds | undefined;
  readonly deployed: readonly NormalizedService[];
}

export async function loadForUp(
  client: OperationClient,
  request: PrepareRequest,
  onProgress: OnProgress,
): Promise<LoadedProject> {
  const { keep = [], name: stack, replace = [] } = request;
  const build = request.build !== undefined;
  const obstacles = new Obstacles();
  const project = readProject({ ...request, obstacles });
  const written = { ...project, stack, notes: new Notes(), obstacles, allowed: [] };
  const model = build ? withChosenBuilds(written, existsSync) : project.model;
  const deployed = await deployedServices(client, stack);
  if (request.prune !== true) noteOrphans(written, deployed);
  // A pasted file has no project on this host.
  if (request.files !== undefined) await checkAbsoluteBinds(client, written, deployed);
  const local = localPaths(project.reading.directory, project.paths, client.signal);
  const scanned = await scanBinds(client, { ...written, model, local }, { deployed, keep, replace });
  const scope = { ...written, model: scanned?.model ?? model };
  const converted = loadStack({ ...request, build }, onProgress, scope);
  const binds = scanned && (await withPerNodeSeeds(scanned, converted.spec, { ...scope, deployed }));
  reportWarnings(onProgress, scope.notes.lines());
  for (const line of newPrivileges(converted.spec, request.recalled)) obstacles.add(undefined, line);
  const own = { ...converted, deployed: deployed.map(({ spec }) => spec) };
  const promoted = obstacles.attempt(() =>
    request.imagesFrom === undefined
      ? withEarlierPromotions(own, request, onProgress)
      : withImagesFrom(own, request.imagesFrom, onProgress),
  ) ?? { ...converted, pinned: new Set<string>(), doubts: [] };
  obstacles.attempt(() => consentedBuilds(promoted.builds, { ...request, plan: false }, onProgress));
  return { ...converted, ...promoted, scope, binds, deployed, source: storedSourceOf(project, request) };
}

function noteOrphans(scope: StackScope, deployed: readonly NormalizedService[]): void {
  const listed = Object.keys({ ...scope.model.services, ...scope.model[INACTIVE] }).map((key) => fullName(scope, key));
  const orphans = deployed.map(({ spec }) => spec.name).filter((name) => !listed.includes(name));
  const fix = "remove them with --remove-orphans or, if they are another project's, choose another name with -p";
  if (orphans.length > 0)
    scope.notes.add(
      undefined,
      asWarning(
        "orphans-kept",
        `stack ${scope.stack} has services that the file lacks (${orphans.join(", ")}): ${fix}`,
      ),
    );
}
