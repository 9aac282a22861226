// Gives the volumes of a stack with x-tsswarm.failover their options, and rejects data that would stay unprotected beside
// them. It runs before the plan, which then treats the options as if the file had stated them.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { type NormalizedServiceSpec as Spec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import { FAILOVER_SETTING, failoverOptions } from "../../../../proto/model/volume/stack-failover.ts";
import { isSingleCopy } from "../../../../proto/model/volume/storage.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { whyTooFewManagers } from "../../../mechanisms/volumes/failover/standby.ts";
import type { Draft } from "../plan/draft.ts";
import { coverageOf } from "./coverage.ts";

const ERRORS_MAX = 20;

/** Throws FailedPrecondition. A preview's data is disposable, so it gets neither replicas nor their cost. */
export function withFailover(
  draft: Draft,
  stack: StackSpec,
  { isPreview }: { readonly isPreview: boolean },
): StackSpec {
  const { real, redeploy, warnings } = draft;
  const specs = stack.services.map(({ spec }) => normalizeServiceSpec(spec));
  const isRequested = specs.some(({ failover }) => failover !== undefined);
  const wasOn = specs.some(({ name }) => liveServiceNamed(real, name)?.spec.failover !== undefined);
  const withSpecs = (change: (spec: Spec) => Spec): StackSpec => ({
    ...stack,
    services: stack.services.map((service) => ({ ...service, spec: change(normalizeServiceSpec(service.spec)) })),
  });
  if (!isRequested || isPreview) {
    if (!isRequested && !wasOn) return stack;
    warnings.push(offNote(stack.name, { isRequested }));
    return withSpecs((spec) => withSameCopies(real, { ...spec, failover: undefined }));
  }
  // A release has the options already.
  if (redeploy !== undefined) return stack;
  const { covers, errors, notes } = coverageOf(real, specs);
  const tooFew = wasOn ? undefined : whyTooFewManagers(real);
  const problems = [...(tooFew === undefined ? [] : [tooFew]), ...errors].slice(0, ERRORS_MAX);
  if (problems.length > 0) throw preconditionError(problems.map((text) => `${FAILOVER_SETTING}: ${text}`).join("\n"));
  warnings.push(...notes);
  return withSpecs((spec) => {
    const setting = spec.failover && { ...spec.failover, stack: stack.name };
    const completed = (mount: Mount): Mount =>
      setting !== undefined && covers(mount)
        ? { ...mount, volumeOptions: failoverOptions(mount.volumeOptions, setting) }
        : mount;
    return withMounts(spec, spec.task.container.mounts.map(completed));
  });
}

function offNote(stack: string, { isRequested }: { readonly isRequested: boolean }): WarningText {
  return asWarning(
    "stack-failover-off",
    isRequested
      ? `stack ${stack} is a preview, so ${FAILOVER_SETTING} does not apply to it`
      : `stack ${stack} no longer has ${FAILOVER_SETTING}: its volumes keep their data, nodes, sizes and replicas, but wait for "tsswarm volume failover" if their node is lost`,
  );
}

/** The setting kept all replicas on one copy. Without it, those on other nodes would start without the data. */
function withSameCopies(view: ReadTx, spec: Spec): Spec {
  const before = liveServiceNamed(view, spec.name)?.spec;
  if (before?.failover === undefined) return spec;
  const wasSingle = ({ source }: Mount): boolean =>
    before.task.container.mounts.some((had) => had.source === source && failsOver(had) && isSingleCopy(before, had));
  const kept = (mount: Mount): Mount =>
    wasSingle(mount) && mount.volumePerNode !== true ? { ...mount, volumeSingleCopy: true } : mount;
  return withMounts(spec, spec.task.container.mounts.map(kept));
}
