// Warns about service settings that Docker accepts but that have no effect here, or not the intended one. They are
// stored, so that they read back.

import { equalValues } from "../../../proto/base/equal.ts";
import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type NetworkAttachmentConfig, UpdateConfig, UpdateConfig_FailureAction } from "../../../proto/gen/specs.ts";
import { unpublishedText } from "../../../proto/model/network/host-ports.ts";
import type { NormalizedServiceSpec, NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { parseConstraint, parseSpread } from "../../../proto/model/service/constraint.ts";
import { isGlobal, isJob } from "../../../proto/model/service/mode.ts";
import { healthTestProblem } from "../../../proto/model/task/health-test.ts";
import { isNameless, namelessText } from "../../../proto/model/task/host-entries.ts";
import { DEFAULT_BRIDGE, clusterAttachments } from "../../../proto/model/task/networks.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { inertPorts } from "../../mechanisms/validation/inert-settings.ts";

const LISTED_MAX = 5;

/** The spec must be valid and refer to networks by ID. */
export function noEffectWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  const { task } = spec;
  return [
    ...policyWarnings(spec),
    ...placementWarnings(task),
    ...inertWarnings(view, spec),
    ...task.networks.flatMap((attachment) => attachmentWarnings(view, attachment)),
    ...bridgeWarnings(view, task),
  ];
}

function warnIf(isSet: boolean, warning: WarningText): WarningText[] {
  return isSet ? [warning] : [];
}

function policyWarnings(spec: NormalizedServiceSpec): WarningText[] {
  const { rollback, task } = spec;
  return [
    ...(isJob(spec)
      ? warnIf(
          !equalValues(rollback, UpdateConfig.create()),
          asWarning("setting-has-no-meaning", "the rollback config has no effect on a job"),
        )
      : warnIf(
          rollback.failureAction === UpdateConfig_FailureAction.ROLLBACK,
          asWarning(
            "setting-has-no-meaning",
            'the rollback failure action "rollback" acts as "pause": a rollback cannot be rolled back',
          ),
        )),
    ...warnIf(
      isGlobal(spec) && task.placement.maxReplicasPerNode > 0,
      asWarning("setting-has-no-meaning", "the maximum of replicas per node has no effect on a global service"),
    ),
    ...warnIf(
      task.reservations.pids !== 0,
      asWarning("setting-has-no-meaning", "a reservation of pids has no effect: set a limit instead"),
    ),
    ...warnIf(
      task.limits.generic.length > 0,
      asWarning("setting-has-no-meaning", "a limit on generic resources has no effect: reserve them instead"),
    ),
  ];
}

function placementWarnings({ placement }: NormalizedTaskSpec): WarningText[] {
  const constraints = placement.constraints
    .map(parseConstraint)
    .flatMap(({ subject, text }) =>
      subject.kind === "unknown"
        ? [asWarning("tasks-wait", `no node can meet constraint ${text}, so no task will start: ${subject.reason}`)]
        : [],
    );
  const preferences = placement.preferences
    .filter(({ spread }) => parseSpread(spread) === undefined)
    .map(({ spread }) =>
      asWarning(
        "setting-has-no-meaning",
        `placement preference ${JSON.stringify(spread)} has no effect: use a key such as node.labels.NAME or engine.labels.NAME`,
      ),
    );
  return [...constraints, ...preferences];
}

/** Only a service that had these settings before they were rejected still has them. */
function inertWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  const { container } = spec.task;
  const unpublished = inertPorts(view, spec);
  const problems = [
    ...container.hosts.filter(isNameless).map(namelessText),
    healthTestProblem(container.healthcheck?.test),
    unpublished.ports.length > 0 ? unpublishedText(unpublished) : undefined,
  ];
  return problems.flatMap((text) => (text === undefined ? [] : asWarning("inert-setting-kept", text)));
}

function attachmentWarnings(view: ReadTx, { aliases, driverOptions, target }: NetworkAttachmentConfig): WarningText[] {
  const network = view.networks.get(target);
  const name = network?.spec.name ?? target;
  const options = Object.keys(driverOptions);
  const patterns = aliases.filter((alias) => alias.includes("*") || isTemplate(alias));
  return [
    ...warnIf(
      options.length > 0,
      asWarning(
        "network-setting-ignored",
        `network ${name}: driver options have no effect (${shortList(options, LISTED_MAX)})`,
      ),
    ),
    ...(network === undefined || network.ipam.length === 0
      ? warnIf(
          aliases.length > 0,
          asWarning("network-setting-ignored", `network ${name}: aliases have no effect, because it has no DNS names`),
        )
      : warnIf(
          patterns.length > 0,
          asWarning(
            "network-setting-ignored",
            `network ${name}: wildcards and templates in aliases are not expanded (${shortList(patterns, LISTED_MAX)})`,
          ),
        )),
  ];
}

function bridgeWarnings(view: ReadTx, task: NormalizedTaskSpec): WarningText[] {
  const networks = clusterAttachments(task).flatMap(({ target }) => view.networks.get(target) ?? []);
  const isInternal = networks.length > 0 && networks.every(({ spec }) => spec.internal);
  const reason = "the service's other networks are all internal; add one that is not";
  return warnIf(
    isInternal && task.networks.some(({ target }) => target === DEFAULT_BRIDGE),
    asWarning("internal-network", `network ${DEFAULT_BRIDGE} gives no external access: ${reason}`),
  );
}
