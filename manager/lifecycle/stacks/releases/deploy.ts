// Checks and records the release of a deploy, in the transaction that accepts it.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type ReleaseService, StackVersion } from "../../../../proto/gen/stack-versions.ts";
import { type DeployOptions, type Deployment, ReleaseNote, type StackSpec } from "../../../../proto/gen/stacks.ts";
import { MESSAGE_LENGTH_MAX, originOf, runningOf } from "../../../../proto/model/service/releases.ts";
import { OMISSION_TEXTS, Omission, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { Action, StepKind, isRemoval, withMeta } from "../../../../proto/model/service/stack.ts";
import { checkText } from "../../../mechanisms/validation/fields.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import type { Draft } from "../plan/draft.ts";
import { withDriftOf } from "../plan/drift.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { revisionIdOf } from "../write-service.ts";
import { liveRevisions, nextPlace, releasesOf, servicesOf, stateOf } from "./history.ts";
import { checkReplaces, filesToStore } from "./stored-files.ts";
import { removedStack } from "../../services/trash/contents.ts";
import { placeAfter } from "../trash/history.ts";

const ACTION_LENGTH_MAX = 200;
/** The length of a SHA-256 commit ID. */
const COMMIT_LENGTH_MAX = 64;

interface Deploy {
  readonly deployment: Deployment;
  readonly options: DeployOptions;
  readonly stack: StackSpec;
  readonly fingerprints: Uint8Array;
  readonly isByDeployer: boolean;
}

/** Throws if the note is invalid, or the stack has changed since the caller read it. */
export function checkRelease(view: ReadTx, options: DeployOptions): void {
  const { note = ReleaseNote.create(), redeploy, stack } = options;
  checkText({ path: "message", value: note.message }, MESSAGE_LENGTH_MAX);
  checkText({ path: "note.action", value: note.action }, ACTION_LENGTH_MAX);
  checkText({ path: "note.commit", value: note.commit }, COMMIT_LENGTH_MAX);
  checkReplaces(view, options);
  if (redeploy !== undefined && redeploy.state !== stateOf(liveRevisions(view, stack)))
    throw preconditionError(
      `another command has just changed stack ${stack}, so this one changed nothing: run it again`,
    );
}

/** A deploy that changes neither the stack nor its files makes no release. */
export function addRelease(tx: WriteTx, draft: Draft, deploy: Deploy): void {
  const { deployment, options } = deploy;
  const { author, id, stack } = deployment;
  const { redeploy, source } = options;
  const releases = releasesOf(tx, stack);
  const removed = removedStack(tx, deployment);
  const base = (removed ? releasesOf(removed, stack) : releases).find(({ number }) => number === redeploy?.release);
  const fingerprints = base === undefined ? deploy.fingerprints : withDriftOf(removed ?? tx, base, deploy.fingerprints);
  const files = filesToStore(tx, { ...deploy, author, fingerprints, source, stack });
  if (source !== undefined && files.omission !== Omission.NONE)
    draft.warnings.push(
      asWarning(
        "stack-files-not-stored",
        `the stack's files are not stored, because ${OMISSION_TEXTS[files.omission]}`,
      ),
    );
  const running = runningOf(releases);
  const isSame = running?.outcome === Outcome.COMPLETE && Buffer.compare(running.source, files.source) === 0;
  const undoes = redeploy?.data?.before;
  const keepsServices = undoes === undefined && draft.steps.every(({ step }) => step.action === Action.KEEP);
  if (isSame && keepsServices) return;
  const { commit = "", isDirty = false } = (options.note?.commit || redeploy?.isPromotion ? options : base)?.note ?? {};
  const restored = redeploy?.isRollback === true ? base : undefined;
  const action =
    restored === undefined
      ? (options.note?.action ?? "stack deploy")
      : `rollback to ${restored.number}${undoes === undefined ? "" : ` with the data from before ${undoes}`}`;
  const release = StackVersion.create({
    ...nextPlace(tx, stack, tx.atMs),
    id: releaseIdOf(id),
    stack,
    deploymentId: id,
    author,
    note: { message: options.note?.message ?? "", action, commit, isDirty },
    restores: restored && originOf(restored),
    undoes,
    keepsServices: keepsServices || undefined,
    ...(removed && placeAfter(tx, { removed, stack })),
  });
  tx.stackVersions.create(
    withMeta({ ...release, ...files, services: plannedServices(tx, draft, deploy.stack, running?.services) }),
  );
}

export function releaseIdOf(deploymentId: string): string {
  return `${deploymentId}-version`;
}

/** The services as the deploy leaves them if it completes. */
function plannedServices(
  view: ReadTx,
  { steps, view: planned }: Draft,
  stack: StackSpec,
  earlier: readonly ReleaseService[] | undefined,
): readonly ReleaseService[] {
  const services = new Map(servicesOf(liveRevisions(view, stack.name), earlier).map((each) => [each.name, each]));
  const listed = new Map(stack.services.map((each) => [each.spec?.name, each]));
  for (const { step } of steps.filter((each) => each.step.kind === StepKind.SERVICE)) {
    const { name } = step;
    const had = services.get(name);
    const { dependsOn = [], preDeploy = false } = listed.get(name) ?? had ?? {};
    const revisionId = step.action === Action.KEEP ? (had?.revisionId ?? "") : revisionIdOf(step);
    if (isRemoval(step)) services.delete(name);
    else if (planned.services.byName(name).some(({ spec }) => belongsTo(spec, stack.name)))
      services.set(name, { name, revisionId, dependsOn, preDeploy });
  }
  return [...services.values()];
}
