// Serves the cluster's risks, its automatic actions, and the progress of an upgrade or reboot.

import { capitalize } from "../../../../proto/base/text.ts";
import {
  type Maintenance,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
} from "../../../../proto/gen/maintenance.ts";
import { isMaintenanceOpen } from "../../../../proto/model/maintenance/state.ts";
import { SEVERITY_NAMES } from "../../../../proto/model/monitoring/risk.ts";
import { finishesAtMs, maintenanceSummary, stepState } from "../../../client/describe/maintenance.ts";
import { describeManagers } from "../../../client/describe/managers.ts";
import { checkCluster } from "../../../client/queries/readiness.ts";
import type { Status, Tone } from "../../api/common.ts";
import type { AutomationRow, MaintenanceView, ReadinessStreams, ReadinessViews } from "../../api/readiness.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";

const TONES: Readonly<Record<State, Tone>> = {
  [State.RUNNING]: "busy",
  [State.UPGRADED]: "ok",
  [State.ROLLING_BACK]: "warning",
  [State.COMPLETED]: "ok",
  [State.ROLLED_BACK]: "warning",
  [State.STOPPED]: "error",
};
const STEP_TONES: Readonly<Partial<Record<Step, Tone>>> = {
  [Step.PENDING]: "neutral",
  [Step.PREPARED]: "neutral",
  [Step.SKIPPED]: "neutral",
  [Step.DONE]: "ok",
  [Step.ROLLED_BACK]: "warning",
  [Step.FAILED]: "error",
};
const STATUSES = {
  ok: { tone: "ok", label: "On" },
  waiting: { tone: "warning", label: "Waiting" },
  replacing: { tone: "busy", label: "Replacing" },
  blocked: { tone: "error", label: "Failing" },
} as const;

export const READINESS_VIEWS: ViewHandlers<ReadinessViews> = {
  automation: {
    throttleMs: 1_000,
    everyMs: 3_000,
    load: async ({ control, nowMs, signal }) => {
      const { daily, heartbeatError, heartbeatOrigin } = await control.checkCluster({ acceptedOnly: true }, { signal });
      const cluster = await control.getCluster({}, { signal });
      const { rebootTimeZone = "UTC", rebootWindow } = cluster.spec ?? {};
      const { state, text = "" } = describeManagers(cluster, nowMs) ?? {};
      const heartbeat = [heartbeatOrigin, heartbeatError].filter(Boolean).join(": ");
      const window = rebootWindow === undefined ? "" : `${rebootWindow} (${rebootTimeZone})`;
      const rows = [
        row("Daily check", "--cluster-check", daily ? "New risks raise an alert" : ""),
        row("Heartbeat", "--heartbeat-url URL", heartbeat, heartbeatError === "" ? "ok" : "blocked"),
        row("Manager replacement", "--managers 3 --manager-constraint-add CONSTRAINT", text, state),
        row("Reboot window", '--reboot-window "Sun 03:00-05:00"', window),
      ];
      return { rows, maintenance: cluster.maintenance && maintenanceView(cluster.maintenance) };
    },
  },
};

export const READINESS_STREAMS: StreamHandlers<ReadinessStreams> = {
  async *risks({ client, signal }) {
    const { risks } = await checkCluster({ ...client, signal });
    yield risks.map(({ accepted, detail, id, remedy, severity }) => {
      const name = SEVERITY_NAMES[severity];
      const status: Status = accepted
        ? { tone: "neutral", label: "Accepted" }
        : { tone: name === "error" ? "error" : "warning", label: capitalize(name) };
      return { id, status, detail, remedy };
    });
  },
};

/** An empty `detail` means that it is off. */
function row(name: string, flags: string, detail: string, state: keyof typeof STATUSES = "ok"): AutomationRow {
  return detail === ""
    ? { name, status: { tone: "neutral", label: "Off" }, detail: `tsswarm swarm update ${flags}` }
    : { name, status: STATUSES[state], detail };
}

function maintenanceView(maintenance: Maintenance): MaintenanceView {
  const { startedAtMs, state, steps, upgrade } = maintenance;
  const command = upgrade === undefined ? "tsswarm node reboot --cancel" : "tsswarm system upgrade --rollback";
  return {
    status: { tone: TONES[state], label: capitalize(maintenanceSummary(maintenance)) },
    startedAtMs,
    finishesAtMs: finishesAtMs(maintenance),
    command: isMaintenanceOpen(maintenance) && state !== State.ROLLING_BACK ? command : "",
    steps: steps.map((step) => ({
      nodeId: step.nodeId,
      nodeName: step.nodeName,
      status: { tone: STEP_TONES[step.state] ?? "busy", label: capitalize(stepState(maintenance, step)) },
      message: step.message,
    })),
  };
}
