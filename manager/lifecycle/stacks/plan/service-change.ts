// Decides whether a deploy creates, updates or keeps one service of the stack file.

import { SwarmError, isSwarmError, notFound } from "../../../../proto/base/errors.ts";
import { equalValues } from "../../../../proto/base/equal.ts";
import { DEFAULTS } from "../../../../proto/model/defaults.ts";
import { FILE_KIND_NAMES, type FileKindName } from "../../../../proto/model/secrets/files.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { imageWithDigest } from "../../../../proto/model/image/service-image.ts";
import { modeOf } from "../../../../proto/model/service/mode.ts";
import { specDifferences } from "../../../../proto/model/service/spec-diff.ts";
import { Action } from "../../../../proto/model/service/stack.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { isPaused, isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { findNetwork } from "../../networks/networks.ts";
import { withFirstVolumes } from "../../services/first-volumes.ts";
import { withExplicitSharing } from "../../services/mounts.ts";
import { withNetworkNames } from "../../services/networks.ts";
import { fieldError } from "../../../mechanisms/validation/fields.ts";
import { resolveReferences } from "../../services/references.ts";
import { checkedScaling } from "../../services/autoscale.ts";
import { preparedSpec } from "../../services/prepare.ts";
import type { Draft } from "./draft.ts";
import { withPublishablePorts } from "./losses.ts";
import { belongsTo, labelled, ownerText } from "../../services/ownership/stack-members.ts";
import type { OrderedService } from "../order.ts";
import { withRequiredUserns } from "./required-userns.ts";
import type { StackObstacle } from "../../../../proto/gen/stacks.ts";
import { labeled } from "../../../../proto/base/warning.ts";
import { withRenewal } from "./renewals.ts";

export interface ServiceChange extends OrderedService {
  readonly action: Action;
  readonly before: NormalizedService | undefined;
  readonly differences: readonly string[];
}

/** The returned spec still refers to networks, secrets and configs by name, because new ones have no IDs yet. */
export function changeOf(draft: Draft, requested: OrderedService): ServiceChange {
  const { view, stack } = draft;
  const before = liveServiceNamed(view, requested.spec.name);
  // Only stack files have these settings, so one that they lack is removed rather than kept.
  const { failover = { maxLossMs: 0 }, scrub = { command: [], timeoutMs: 0 } } = requested.spec;
  const declared = { ...requested.spec, failover, scrub };
  const written = {
    ...requested,
    spec: withExplicitSharing(labelled(withRequiredUserns(draft, declared, before?.spec), stack)),
  };
  const prepared = checkedScaling(
    preparedSpec(view, written, { before: before?.spec, isStored: draft.redeploy !== undefined }),
    before?.spec,
  );
  const [missing] = missingExternals(view, prepared);
  if (missing !== undefined) throw notFound(missing.message);
  const meant = withPublishablePorts(draft, prepared, before?.spec);
  if (before !== undefined) checkSuccessor(before.spec, { spec: meant, stack });
  const { spec: mounted, warnings } =
    before === undefined
      ? withFirstVolumes(draft.real, meant, requested.imageVolumes)
      : { spec: withoutCosmeticChanges(withSameImage(meant, before), before), warnings: [] };
  const spec = requested.renewsVolumes ? withRenewal(draft, mounted) : mounted;
  draft.warnings.push(...warnings.map((warning) => labeled(warning, `service ${spec.name}`)));
  const stored = resolveReferences(view, spec);
  const change = { ...requested, spec, before, differences: [] };
  if (before === undefined) return { ...change, action: Action.CREATE };
  if (!equalValues(before.spec, stored)) {
    // `dockerForm` records how a Docker client wrote the spec. It is dropped, because it can hold copies of values that
    // the file has removed.
    const withoutForm = { ...spec, dockerForm: undefined };
    return { ...change, spec: withoutForm, action: Action.UPDATE, differences: differencesOf(view, before, stored) };
  }
  if (!isHalfUpdated(draft.real, before)) return { ...change, action: Action.KEEP };
  return { ...change, action: Action.UPDATE, differences: ["its unfinished update continues"] };
}

/**
 * Treats equivalent image references as equal: the digest may be in the name (stack files) or in its own field
 * (Docker's API), and the tag "latest" may be omitted.
 */
function withSameImage(spec: NormalizedServiceSpec, { spec: { task: had } }: NormalizedService): NormalizedServiceSpec {
  const { container, placement } = spec.task;
  if (imageWithDigest(container) !== imageWithDigest(had.container)) return spec;
  const { image, imageDigest, localImage, pinsLater } = had.container;
  const task = {
    ...spec.task,
    container: { ...container, image, imageDigest, localImage, pinsLater },
    placement: { ...placement, imagePlatforms: had.placement.imagePlatforms },
  };
  return { ...spec, task };
}

/** Ignores differences that are only an explicit default versus an omitted one, or an earlier `update --force`. */
function withoutCosmeticChanges(
  spec: NormalizedServiceSpec,
  { spec: before }: NormalizedService,
): NormalizedServiceSpec {
  const alike = <T extends object>(
    requested: T,
    { had, defaults }: { readonly had: T; readonly defaults: Partial<T> },
  ): T =>
    (Object.keys(defaults) as (keyof T)[])
      .filter((key) => (requested[key] ?? defaults[key]) === (had[key] ?? defaults[key]))
      .reduce((part, key) => ({ ...part, [key]: had[key] }), requested);
  const defaults = { parallelism: DEFAULTS.updateParallelism, monitorMs: DEFAULTS.updateMonitorMs };
  const { container, restart, forceUpdate } = before.task;
  return {
    ...spec,
    dockerForm: before.dockerForm,
    update: alike(spec.update, { had: before.update, defaults }),
    rollback: alike(spec.rollback, { had: before.rollback, defaults }),
    task: {
      ...spec.task,
      forceUpdate,
      container: alike(spec.task.container, { had: container, defaults: { stopGraceMs: DEFAULTS.stopGraceMs } }),
      restart: alike(spec.task.restart, { had: restart, defaults: { delayMs: DEFAULTS.restartDelayMs } }),
    },
  };
}

function isHalfUpdated(view: ReadTx, { id, specVersion, updateStatus }: NormalizedService): boolean {
  if (!isUpdateInProgress(updateStatus)) return isPaused(updateStatus);
  return view.tasks.byService(id).some((task) => wantsToRun(task.desiredState) && task.specVersion !== specVersion);
}

export function differencesOf(view: ReadTx, before: NormalizedService, spec: NormalizedServiceSpec): readonly string[] {
  return specDifferences(withNetworkNames(view, before.spec), withNetworkNames(view, spec));
}

function checkSuccessor(
  before: NormalizedServiceSpec,
  { spec, stack }: { readonly spec: NormalizedServiceSpec; readonly stack: string },
): void {
  const fix = `choose another name, or remove it first ("service rm ${spec.name}")`;
  if (!belongsTo(before, stack))
    throw new SwarmError("AlreadyExists", `it already exists and ${ownerText(before)}: ${fix}`);
  if (modeOf(before) !== modeOf(spec))
    throw fieldError("mode", `service mode change is not allowed, from ${modeOf(before)} to ${modeOf(spec)}: ${fix}`);
}

/** The stack's own objects are already in the view, so anything missing is external. */
export function missingExternals(view: ReadTx, { task }: NormalizedServiceSpec): readonly StackObstacle[] {
  const missing = (noun: "network" | FileKindName, name: string): StackObstacle => {
    const how = noun === "network" ? `, with "tsswarm network create -d overlay ${name}"` : "";
    const message = `${noun} "${name}" is declared as external, but could not be found: create it before the stack is deployed${how}`;
    return { subject: `${noun} ${name}`, field: "external", message };
  };
  const networks = task.networks.flatMap(({ target }) => {
    try {
      findNetwork(view, target);
      return [];
    } catch (error) {
      if (isSwarmError(error, "NotFound")) return missing("network", target);
      throw error;
    }
  });
  const files = FILE_KIND_NAMES.flatMap((noun) =>
    task.container[`${noun}s`].flatMap(({ name }) =>
      view[`${noun}s`].byName(name).length > 0 ? [] : missing(noun, name),
    ),
  );
  return [...networks, ...files];
}
