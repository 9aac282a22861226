// Validates node and cluster specs. The checks for role changes need the store and are made when the node is written.

import { printDuration } from "../../../proto/base/units.ts";
import { parseRebootWindow } from "../../../proto/model/maintenance/reboot-window.ts";
import { zoneOffset } from "../../../proto/model/service/cron-next.ts";
import type { ManagerPolicy } from "../../../proto/gen/managers.ts";
import {
  type ClusterSpec,
  type NodeSpec,
  NodeRole,
  NodeSpec_Availability,
  VolumePolicy,
} from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { checkAcme } from "../../../proto/model/routes/acme.ts";
import { parseConstraint } from "../../../proto/model/service/constraint.ts";
import { RAFT_FIELDS } from "../../../proto/model/swarm-settings.ts";
import { checkDefaultLog } from "./log.ts";
import { checkConstraints } from "./placement.ts";
import { checkPools } from "./pools.ts";
import { checkRouter } from "./routes.ts";
import { checkEnum, checkNumber, fieldError } from "./fields.ts";
import { checkLabels, checkName } from "./names.ts";

/** Long enough for a node to restart. */
const PRUNE_AFTER_MIN_MS = 60_000;
const TEN_YEARS_MS = 10 * 365 * 86_400_000;

/** Throws InvalidArgument for the first invalid field. */
export function validateNodeSpec(spec: NodeSpec): void {
  if (spec.name !== "") checkName({ path: "name", value: spec.name });
  checkLabels({ path: "labels", value: spec.labels });
  checkEnum({ path: "role", value: spec.role }, NodeRole);
  checkEnum({ path: "availability", value: spec.availability }, NodeSpec_Availability);
}

/** Throws InvalidArgument for the first invalid field. Absent fields take their defaults. */
export function validateClusterSpec(spec: ClusterSpec): void {
  if (spec.name !== "") checkName({ path: "name", value: spec.name });
  checkNumber(
    { path: "task_history_limit", value: spec.taskHistoryLimit ?? DEFAULTS.taskHistoryLimit },
    { min: 0, max: 1_000 },
  );
  checkNumber(
    { path: "task_history_bytes", value: spec.taskHistoryBytes ?? DEFAULTS.taskHistoryBytes },
    { min: 0, max: 2 ** 30 },
  );
  checkDuration("task_history_age", spec.taskHistoryAgeMs, { min: 0, max: TEN_YEARS_MS });
  checkDuration("node_prune_after", spec.nodePruneAfterMs, { min: PRUNE_AFTER_MIN_MS, max: TEN_YEARS_MS, never: 0 });
  checkDuration("trash_period", spec.trashPeriodMs, { min: 1_000, max: TEN_YEARS_MS });
  checkDuration("dispatcher_heartbeat", spec.heartbeatPeriodMs, { min: 100, max: 3_600_000 });
  checkDuration("cert_expiry", spec.nodeCertExpiryMs, { min: DEFAULTS.nodeCertExpiryMinMs, max: TEN_YEARS_MS });
  const { EMPTY, WAIT } = VolumePolicy;
  checkEnum({ path: "on_volume_unavailable", value: spec.onVolumeUnavailable ?? WAIT }, { WAIT, EMPTY });
  if (spec.rebootWindow) parseRebootWindow(spec.rebootWindow);
  zoneOffset(spec.rebootTimeZone ?? "");
  checkDefaultLog({ path: "default_log", value: spec.defaultLog });
  checkLabels({ path: "labels", value: spec.labels?.values ?? {} });
  for (const field of RAFT_FIELDS)
    checkNumber({ path: `raft.${field}`, value: spec.raft?.[field] ?? 0 }, { min: 0, max: Number.MAX_SAFE_INTEGER });
  checkRouter(spec.router);
  if (spec.managers !== undefined && spec.managers.count !== 0) checkManagerPolicy(spec.managers);
  if (spec.acme !== undefined) checkAcme(spec.acme);
  checkPools({ path: "address_pools", value: spec.addressPools });
  if (spec.dataPathPort !== 0)
    checkNumber({ path: "data_path_port", value: spec.dataPathPort }, { min: 1_024, max: 49_151 });
  if (spec.tunnelPort !== undefined)
    checkNumber({ path: "tunnel_port", value: spec.tunnelPort }, { min: 1_024, max: 65_535 });
  const isTunnelSet = spec.encryptDataPath === true || spec.tunnelPort !== undefined;
  if (isTunnelSet && tunnelPortOf(spec) === (spec.dataPathPort || DEFAULTS.dataPathPort))
    throw fieldError("tunnel_port", `port ${tunnelPortOf(spec)} is the data path port: choose another --tunnel-port`);
}

/** A promoted node gets every secret, so it must not be able to qualify by what it reports about itself. */
function checkManagerPolicy({ constraints, count, replaceAfterMs }: ManagerPolicy): void {
  if (![3, 5, 7].includes(count))
    throw fieldError("managers.count", `--managers must be 3, 5, 7 or 0 (off), not ${count}`);
  checkDuration("manager_replace_after", replaceAfterMs, { min: 1_000, max: TEN_YEARS_MS });
  const path = "managers.constraints";
  checkConstraints({ path, value: constraints });
  const parsed = constraints.map(parseConstraint);
  for (const { subject, text } of parsed)
    if (subject.kind !== "nodeLabel" && (subject.kind !== "attribute" || subject.name !== "node.id"))
      throw fieldError(
        path,
        `invalid manager constraint ${JSON.stringify(text)}: use node.labels.NAME or node.id, which a node cannot set for itself`,
      );
  if (!parsed.some(({ equal }) => equal))
    throw fieldError(
      path,
      "--managers needs a constraint with ==, because a manager gets every secret: add --manager-constraint-add node.labels.trusted==true",
    );
}

/** Checks a duration and prints it as one in errors. `never` is the value that disables the setting. */
function checkDuration(
  path: string,
  ms: number | undefined,
  range: { readonly min: number; readonly max: number; readonly never?: number },
): void {
  const { max, min, never } = range;
  if (ms === undefined || ms === never || (Number.isSafeInteger(ms) && ms >= min && ms <= max)) return;
  const between = `from ${printDuration(min)} to ${printDuration(max)}`;
  throw fieldError(
    path,
    `${path} ${printDuration(ms)} is not valid: it must be ${never === undefined ? "" : `${never} (never) or `}${between}`,
  );
}
