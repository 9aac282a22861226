// Turns a release into a stack that can be deployed without its files, images to build or the values of secrets.

import type { Clock } from "../../../../proto/base/clock.ts";
import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import { type ExportReleaseRequest, ExportReleaseResponse } from "../../../../proto/gen/releases.ts";
import { NetworkSpec } from "../../../../proto/gen/specs.ts";
import { StackFile, StackService } from "../../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec as Spec } from "../../../../proto/model/objects.ts";
import { type FileKindName, versionId } from "../../../../proto/model/secrets/files.ts";
import { rollbackTargetOf, runningOf } from "../../../../proto/model/service/releases.ts";
import { type NormalizedStackVersion, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { batchesOf } from "../../../../proto/rpc/pages.ts";
import { type Operations, checkStart } from "../../../operations/blockers.ts";
import { subject } from "../../../operations/source.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { RollbackDeps } from "../../services/image.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { exportServices } from "../export-services.ts";
import { liveRevisions, releasesOf, stateOf } from "./history.ts";
import { restoredSpecs } from "./restore.ts";
import { noSuchRelease } from "./stored-files.ts";
import { exportRemoved } from "../trash/export.ts";

export function* exportRelease(
  deps: RollbackDeps & { readonly clock: Clock; readonly operations: Operations },
  view: ReadTx,
  request: ExportReleaseRequest,
): Generator<ExportReleaseResponse> {
  const { rollbackTo, stack, withSecrets } = request;
  checkStart(deps.operations, view, { kind: "deploy", subject: subject("stack", stack) });
  if (request.trashItemId !== undefined) {
    yield* pagesOf(exportRemoved(deps, view, { stack, trashItemId: request.trashItemId }));
    return;
  }
  const release = selected(releasesOf(view, stack), request);
  const live = liveRevisions(view, stack);
  const isRollback = rollbackTo !== undefined;
  const warnings: WarningText[] = [];
  const specs = isRollback
    ? restoredSpecs(deps, view, { ...request, release, warnings, nowMs: deps.clock.now() })
    : live.flatMap(({ serviceId }) => view.services.get(serviceId)?.spec ?? []);
  const redeploy = { release: release.number, isRollback, state: stateOf(live) };
  const filesOf = (noun: FileKindName, isRestored: boolean): readonly StackFile[] =>
    ownFiles(view, { isRestored, noun, release, specs });
  const [secrets, configs] = [filesOf("secret", isRollback && withSecrets), filesOf("config", isRollback)];
  const used = new Set(specs.flatMap(({ task }) => task.networks.map(({ target }) => target)));
  const networks = [...used].flatMap((id) => {
    const spec = view.networks.get(id)?.spec;
    if (spec === undefined) throw gone(release, "a network");
    return belongsTo(spec, stack) ? spec : [];
  });
  const services = exportServices(view, specs, release);
  yield* pagesOf({ redeploy, source: release.source, warnings, networks, secrets, configs, services });
}

function* pagesOf(response: Partial<ExportReleaseResponse>): Generator<ExportReleaseResponse> {
  const { configs = [], networks = [], secrets = [], services = [], ...first } = response;
  const empty = ExportReleaseResponse.create();
  yield { ...empty, ...first };
  for (const page of batchesOf(networks, NetworkSpec)) yield { ...empty, networks: page };
  for (const page of batchesOf(secrets, StackFile)) yield { ...empty, secrets: page };
  for (const page of batchesOf(configs, StackFile)) yield { ...empty, configs: page };
  for (const page of batchesOf(services, StackService)) yield { ...empty, services: page };
}

function selected(
  releases: readonly NormalizedStackVersion[],
  { rollbackTo, stack }: ExportReleaseRequest,
): NormalizedStackVersion {
  const running = runningOf(releases);
  if (running === undefined) throw notFound(`stack ${stack} is not deployed: see "tsswarm stack ls"`);
  if (rollbackTo === undefined) {
    if (running.outcome !== Outcome.DEPLOYING) return running;
    throw preconditionError(
      `release ${running.number} of stack ${stack} has not completed, and this would give it to all tasks: let it complete, or run "tsswarm rollback ${stack}"`,
    );
  }
  const release = rollbackTo === 0 ? rollbackTargetOf(releases) : releases.find(({ number }) => number === rollbackTo);
  if (release !== undefined) return release;
  if (rollbackTo !== 0) throw noSuchRelease(stack, rollbackTo);
  throw preconditionError(
    `stack ${stack} has no earlier release that succeeded and was not rolled back: "tsswarm releases ${stack}" lists those that --to can name`,
  );
}

/** The stack's own secrets or configs. Those of others always keep their content. */
function ownFiles(
  view: ReadTx,
  {
    isRestored,
    noun,
    release,
    specs,
  }: {
    readonly isRestored: boolean;
    readonly noun: FileKindName;
    readonly release: NormalizedStackVersion;
    readonly specs: readonly Spec[];
  },
): readonly StackFile[] {
  const references = specs.flatMap(({ task }) => task.container[`${noun}s`]);
  return [...Map.groupBy(references, ({ name }) => name)].flatMap(([name, uses]) => {
    const [file] = view[`${noun}s`].byName(name);
    if (file === undefined) throw gone(release, `${noun} ${name}`);
    if (!belongsTo(file.spec, release.stack)) return [];
    const version = isRestored ? Math.max(...uses.map((each) => each.version)) : file.current;
    const content = view.fileVersions.get(versionId({ id: isRestored ? (uses[0]?.id ?? "") : file.id, version }));
    if (content?.fileId !== file.id) throw gone(release, `version ${version} of ${noun} ${name}`);
    const { labels, templateDriver } = file.spec;
    return StackFile.create({ name, labels, templateDriver, keepsContent: true, ...(isRestored && { version }) });
  });
}

function gone({ number, stack }: NormalizedStackVersion, what: string): Error {
  return preconditionError(
    `release ${number} of stack ${stack} used ${what}, which was removed: choose another with --to, or deploy its files with "tsswarm up"`,
  );
}
