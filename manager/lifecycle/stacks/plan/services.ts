// Plans the service steps: the file's services in order, jobs that must rerun, other users of changed secrets, and
// removals for `--prune`.

import { equalValues } from "../../../../proto/base/equal.ts";
import { asWarning, labeled } from "../../../../proto/base/warning.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { DeployOptions, StackService } from "../../../../proto/gen/stacks.ts";
import { fileReferences } from "../../../../proto/model/secrets/files.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isIngressPort, printPort } from "../../../../proto/model/network/port.ts";
import { checkRoom, surplusOf, surplusWarning } from "../../../../proto/model/service/surplus.ts";
import { Action, type NormalizedStep, StepKind } from "../../../../proto/model/service/stack.ts";
import { removalWarnings } from "../../../../proto/model/volume/schedule-end.ts";
import { deployedServices, liveServiceNamed } from "../../../persistence/store/lookups.ts";
import { currentWrites, overlapsOf } from "../../../mechanisms/volumes/shared-data.ts";
import { mapReferences } from "../../../mechanisms/secret-store/references.ts";
import { compareText } from "../../../../proto/base/text.ts";
import { backupWarnings } from "../../services/backup-schedules.ts";
import { keepsMetadataAccess } from "../../services/from-docker.ts";
import { resolveReferences } from "../../services/references.ts";
import { warningsOf } from "../../services/prepare.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { runsOnce, sortByDependencies } from "../order.ts";
import { halts, hasCompleted, withReruns } from "./reruns.ts";
import { addedWrites, checkOtherWriters, withHandovers } from "./writers.ts";
import { withAddedUserns } from "./required-userns.ts";
import { type ServiceChange, changeOf, differencesOf } from "./service-change.ts";
import { checkNoCopyDropped } from "../../services/dropped-copies.ts";
import { checkUnlistedSidecars } from "../../services/sidecars.ts";
import { checkNotSplit, spreadWarnings } from "../../services/split-data.ts";
import { checkGroup } from "./groups.ts";

const kind = StepKind.SERVICE;

export async function planServices(
  draft: Draft,
  services: readonly StackService[],
  { isTakeover, prune }: Pick<DeployOptions, "isTakeover" | "prune">,
): Promise<void> {
  const ordered = sortByDependencies(services, (warning) => draft.warnings.push(warning));
  const changes = withReruns(draft, await draft.map(ordered, titleOf, (requested) => changeOf(draft, requested)));
  const names = new Set(ordered.map(({ spec }) => spec.name));
  const others = deployedServices(draft.view).filter(({ spec }) => !names.has(spec.name));
  others.sort((a, b) => compareText(a.spec.name, b.spec.name));
  const { pruned = [], staying = [] } = Object.groupBy(others, ({ spec }) =>
    prune && belongsTo(spec, draft.stack) ? "pruned" : "staying",
  );
  const claims = pruned.map((service) => ({
    service,
    claimed: claimsOf(service.spec),
    theirs: currentWrites(draft.real, service),
  }));
  const otherWrites = staying.flatMap((service) => currentWrites(draft.real, service));
  const inheritsMetadata = keepsMetadataAccess(draft.real, isTakeover);
  const positions = new Map<string, number>();
  const remove = ({ id, spec: { name } }: NormalizedService, action: Action, after: readonly number[]): number => {
    const position = positions.get(name) ?? draft.add({ kind, action, name, objectId: id, after });
    positions.set(name, position);
    return position;
  };
  await draft.map(withHandovers(draft, changes), titleOf, (change) => {
    checkOtherWriters(draft, change, otherWrites);
    const after = change.after.flatMap((name) => positions.get(name) ?? []);
    const had = claimsOf(change.before?.spec);
    const wanted = [...claimsOf(change.spec)].filter((claim) => !had.has(claim));
    const ours = addedWrites(change);
    const conflicting = claims.filter(
      ({ claimed, theirs }) =>
        wanted.some((claim) => claimed.has(claim)) || overlapsOf(draft.real, { ours, theirs }).length > 0,
    );
    const removals = conflicting.map(({ service }) => remove(service, Action.REMOVE_FIRST, after));
    const afterStart = change.afterStart.flatMap((name) => positions.get(name) ?? []);
    positions.set(
      change.spec.name,
      addChange(draft, change, { after: [...after, ...removals], afterStart, inheritsMetadata }),
    );
  });
  planOtherUsers(draft, staying);
  for (const service of pruned) remove(service, Action.REMOVE, []);
  draft.warnings.push(...pruned.flatMap(({ spec }) => removalWarnings(spec)));
}

/** Call this after all steps are simulated, because a warning can involve several services of the stack. */
export async function addServiceWarnings(draft: Draft, services: readonly StackService[]): Promise<void> {
  const checked = new Set<string>();
  const listed = services.map(({ spec }) => spec?.name ?? "");
  await draft.map(services, titleOf, (requested) => {
    const service = liveServiceNamed(draft.view, requested.spec?.name ?? "");
    if (service === undefined) return;
    const change = { before: draft.real.services.get(service.id), spec: service.spec };
    if (change.before === undefined) checkNotSplit(draft.view, change, { isStackComplete: true });
    // The simulation has no tasks, and this depends on where they run.
    else if (change.before.spec !== service.spec) checkNoCopyDropped(draft.real, change.before, service.spec);
    checkGroup(draft, service, checked);
    const before = change.before?.spec;
    checkRoom(draft.view.nodes.all(), { before, spec: service.spec });
    const warnings = [
      ...warningsOf(draft.view, service.spec, requested.imageVolumes),
      ...spreadWarnings(change),
      ...backupWarnings(before, service.spec),
      ...checkUnlistedSidecars(draft.view, { before, spec: service.spec }, listed),
    ];
    draft.warnings.push(...warnings.map((warning) => labeled(warning, titleOf(requested))));
  });
}

function titleOf({ spec }: Pick<StackService, "spec">): string {
  return `service ${spec?.name ?? ""}`;
}

function addChange(
  draft: Draft,
  { action, before, differences, spec }: ServiceChange,
  more: Pick<NormalizedStep, "after" | "afterStart" | "inheritsMetadata">,
): number {
  const isHalted = action !== Action.KEEP && halts(draft, { before, spec });
  const info = { kind, action, name: spec.name, objectId: before?.id ?? "", ...more, ...(isHalted && { halts: true }) };
  if (before === undefined) return draft.add({ ...info, service: spec }, { differences });
  if (action !== Action.KEEP) {
    const service = withAddedUserns(draft, spec, before.spec);
    const all =
      service === spec ? differences : differencesOf(draft.view, before, resolveReferences(draft.view, service));
    return draft.add({ ...info, service }, { differences: all });
  }
  const surplus = surplusWarning(surplusOf(draft.real.nodes.all(), spec));
  if (surplus !== undefined) draft.warnings.push(labeled(surplus, titleOf({ spec })));
  if (runsOnce(spec) && !halts(draft, { before, spec }) && !hasCompleted(draft, before))
    draft.warnings.push(
      asWarning(
        "unchanged-but-failing",
        `job ${spec.name} is unchanged, and has not completed: "service update --force ${spec.name}" runs it again`,
      ),
    );
  return draft.add(info);
}

/** Resources that a service cannot share with one it replaces. A renamed database must not run twice on its data. */
function claimsOf(spec: NormalizedServiceSpec | undefined): ReadonlySet<string> {
  if (spec === undefined) return new Set();
  const written = spec.task.container.mounts.filter(
    ({ readOnly, source, type }) =>
      !readOnly && source !== "" && type !== Mount_Type.TMPFS && type !== Mount_Type.IMAGE,
  );
  return new Set([
    ...written.map(({ source }) => source),
    ...spec.endpoint.ports.filter((port) => port.publishedPort !== 0 && !isIngressPort(port)).map(printPort),
    ...spec.task.networks.flatMap(({ addresses }) => addresses),
  ]);
}

/** Services outside the file get changed secrets and configs last, and roll back with the rest. Jobs are not rerun. */
function planOtherUsers(draft: Draft, services: readonly NormalizedService[]): void {
  const steps = draft.steps.map(({ step }) => step).filter(({ action }) => action !== Action.KEEP);
  const files = new Set(steps.filter((step) => step.kind !== kind).map(({ objectId }) => objectId));
  const after = steps.filter((step) => step.kind === kind).map(({ position }) => position);
  for (const before of services) {
    const { id: objectId, spec } = before;
    if (runsOnce(spec) || !fileReferences(spec.task.container).some(({ id }) => files.has(id))) continue;
    const service = mapReferences(spec, (each) => (files.has(each.id) ? { ...each, version: 0 } : each));
    const stored = resolveReferences(draft.view, service);
    if (equalValues(stored, spec)) continue;
    const differences = differencesOf(draft.view, before, stored);
    draft.add({ kind, action: Action.UPDATE, name: spec.name, objectId, after, service }, { differences });
  }
}
