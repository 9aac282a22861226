// Makes releases of the changes to a stack's services that no deployment made, such as `service update`, and decides
// their outcomes. It compares revisions, so no command has to report its change.

import { equalValues } from "../../../../proto/base/equal.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { StackVersion } from "../../../../proto/gen/stack-versions.ts";
import type { NormalizedRevision, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { withScaledCount } from "../../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { currentOf, originOf, runningOf } from "../../../../proto/model/service/releases.ts";
import { type NormalizedStackVersion, Omission, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { withMeta } from "../../../../proto/model/service/stack.ts";
import { isCompleted, isRollback } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { withoutKeptVolumes } from "../../../../proto/model/volume/anonymous.ts";
import { liveService } from "../../../persistence/store/lookups.ts";
import { revisionsIn, revisionsOf } from "../../../persistence/store/revisions.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { hasFailed, makesSameTasks } from "../../services/last-working.ts";
import { driftOf } from "../plan/drift.ts";
import { nextPlace, servicesOf, stateOf } from "./history.ts";
import { omitted } from "./stored-files.ts";

type Releases = readonly NormalizedStackVersion[];

const NAMES_MAX = 3;

interface Now {
  readonly stack: string;
  readonly live: readonly NormalizedRevision[];
  readonly newId: () => string;
}

/** Decides the outcomes that are open. A paused update can be resumed, so the running release can still complete. */
export function withVerdicts(view: ReadTx, releases: Releases): Releases {
  return releases.map((release, at) => {
    const { deploymentId, outcome } = release;
    if (deploymentId !== "" || !(outcome === Outcome.DEPLOYING || (outcome === Outcome.FAILED && at === 0)))
      return release;
    const good = new Set(currentOf(releases.slice(at + 1))?.services.map(({ revisionId }) => revisionId));
    const changed = [...revisionsIn(view, release).values()].filter(({ id }) => !good.has(id));
    const verdicts = changed.map((revision) => verdictOn(view, revision));
    if (verdicts.includes(Outcome.FAILED)) return { ...release, outcome: Outcome.FAILED };
    if (verdicts.every((each) => each === Outcome.COMPLETE)) return { ...release, outcome: Outcome.COMPLETE };
    // A later release has taken over before this one could complete.
    return at === 0 ? release : { ...release, outcome: Outcome.CANCELLED };
  });
}

/** Adds a release if the services differ from what the newest one left. */
export function withChanges(tx: WriteTx, releases: Releases, { live, newId, stack }: Now): Releases {
  const state = stateOf(live);
  const [newest, ...older] = releases;
  if (newest === undefined ? live.length === 0 : newest.state === state) return releases;
  const [running, current] = [runningOf(releases), currentOf(releases)];
  const services = servicesOf(live, running?.services);
  const had = new Set(running?.services.map(({ revisionId }) => revisionId));
  const changed = live.filter(({ id }) => !had.has(id));
  if (newest !== undefined) {
    const note = (each: NormalizedStackVersion, change: Partial<NormalizedStackVersion>): Releases =>
      [{ ...newest, state }, ...older].map((other) => (other.id === each.id ? { ...other, ...change } : other));
    // A restart is no release, and neither is the first look at a stack that 0.4.0 deployed.
    const isFirstLook =
      running?.services.length === 0 && running.omission === Omission.NONE && driftOf(tx, running).length === 0;
    if (running !== undefined && (isFirstLook || hasSameSpecs(tx, running, live))) return note(running, { services });
    const isOpen = newest.deploymentId === "" && newest === running && newest !== current;
    if (isOpen && current !== undefined && hasSameSpecs(tx, current, live))
      return note(newest, { outcome: Outcome.ROLLED_BACK });
    if (isOpen && isSameDockerDeploy(tx, { changed, current, newest })) return note(newest, { services });
  }
  const removals = [...revisionsIn(tx, running ?? { services: [] }).values()]
    .filter(({ spec }) => !live.some((each) => each.spec.name === spec.name))
    .flatMap(({ serviceId }) => revisionsOf(tx, serviceId).slice(0, 1));
  const causes = [...changed, ...removals].sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs);
  const [last] = causes;
  const names = shortList(
    causes.map(({ spec }) => spec.name),
    NAMES_MAX,
  );
  const restored = releases.find((each) => each.outcome === Outcome.COMPLETE && hasSameSpecs(tx, each, live));
  const { fingerprints, omission, source } = restored ?? running ?? omitted(Omission.NOT_SENT);
  const release = StackVersion.create({
    ...nextPlace(tx, stack, tx.atMs),
    id: newId(),
    stack,
    author: last?.author ?? "",
    note: { ...(restored ?? running)?.note, message: "", action: `${names}: ${last?.action ?? "remove"}` },
    state,
    restores: restored !== undefined && isRollbackOf(tx, changed) ? originOf(restored) : undefined,
  });
  return withVerdicts(tx, [withMeta({ ...release, fingerprints, omission, services, source }), ...releases]);
}

function verdictOn(view: ReadTx, { number, serviceId, spec }: NormalizedRevision): Outcome {
  const service = liveService(view, serviceId);
  if (service === undefined || isJob(spec)) return Outcome.COMPLETE;
  const isVersion = (other: NormalizedServiceSpec | undefined): boolean =>
    other !== undefined && makesSameTasks(withoutKeptVolumes(other), withoutKeptVolumes(spec));
  if (service.revision !== number && !isVersion(service.spec))
    return isVersion(workingSpecOf(service)) ? Outcome.COMPLETE : Outcome.DEPLOYING;
  const { updateStatus: status, workingSpec } = service;
  if (hasFailed(service)) return Outcome.FAILED;
  if (isCompleted(status))
    return workingSpec === undefined || isVersion(workingSpec) ? Outcome.COMPLETE : Outcome.DEPLOYING;
  // An update that has no tasks to replace never gets a status.
  const isPending =
    status !== undefined ||
    view.tasks.byService(serviceId).some((task) => wantsToRun(task.desiredState) && isOutdated(view, task, service));
  return isPending ? Outcome.DEPLOYING : Outcome.COMPLETE;
}

/** Whether the services are the release's, apart from restarts and the autoscaler's counts. */
function hasSameSpecs(view: ReadTx, release: NormalizedStackVersion, live: readonly NormalizedRevision[]): boolean {
  const recorded = revisionsIn(view, release);
  const plain = (spec: NormalizedServiceSpec): NormalizedServiceSpec =>
    withoutKeptVolumes({ ...spec, dockerForm: undefined, task: { ...spec.task, forceUpdate: 0 } });
  return (
    release.services.length === live.length &&
    live.every(({ id, spec }) => {
      const other = recorded.get(spec.name);
      return (
        other !== undefined && (other.id === id || equalValues(plain(spec), plain(withScaledCount(other.spec, spec))))
      );
    })
  );
}

function isRollbackOf(view: ReadTx, changed: readonly NormalizedRevision[]): boolean {
  return changed.some(({ serviceId }) => isRollback(view.services.get(serviceId)?.updateStatus));
}

/** Docker's CLI deploys a stack service by service, and a mix of two releases is nothing to roll back to. */
function isSameDockerDeploy(
  view: ReadTx,
  {
    changed,
    current,
    newest,
  }: {
    readonly changed: readonly NormalizedRevision[];
    readonly current: StackVersion | undefined;
    readonly newest: StackVersion;
  },
): boolean {
  const before = revisionsIn(view, current ?? { services: [] });
  const within = revisionsIn(view, newest);
  return changed.every(
    ({ author, spec: { dockerForm, name } }) =>
      dockerForm !== undefined && author === newest.author && before.get(name) === within.get(name),
  );
}
