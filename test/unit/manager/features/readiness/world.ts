// A leader's state with two nodes, whose responses to the cluster check a test can change.

import type { CheckDeps } from "../../../../../manager/features/readiness/check.ts";
import { readinessHandlers } from "../../../../../manager/features/readiness/handlers.ts";
import { unavailable } from "../../../../../proto/base/errors.ts";
import { NetworkDoctorResponse } from "../../../../../proto/gen/control.ts";
import type { FailedHostCheck } from "../../../../../proto/gen/streams.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../../support/manager/manager-group.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

export const DAY_MS = 86_400_000;
export const NO_BTRFS = { name: "btrfs", detail: "install it", optional: true };
/** The fixture's root certificate cannot be parsed. */
export const BASELINE = ["unchecked/root-ca", "no-daily-check", "no-heartbeat", "no-state-backup", "no-webhook"];

export async function openWorld(overrides: Partial<CheckDeps> = {}) {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  const hosts = new Map<string, readonly FailedHostCheck[] | "silent">();
  await addCluster(store, { encryptDataPath: true });
  for (const id of ["a", "b"]) await addNode(store, id);
  const deps: CheckDeps = {
    ...leaderDefaults(),
    store,
    clock,
    members: () => [{ nodeId: "a", addr: "", isLeader: true, isLearner: false, isReachable: true }],
    examineNetwork: () => Promise.resolve(NetworkDoctorResponse.create()),
    predictEach: () => Promise.resolve([]),
    streams: {
      async *connect({ nodeId }) {
        const failed = await Promise.resolve(hosts.get(nodeId) ?? []);
        if (failed === "silent") throw unavailable("no response");
        yield { frame: { $case: "hostChecks", value: { failed } } };
      },
    },
    ...overrides,
  };
  const handlers = readinessHandlers(deps);
  const run = (line: string) =>
    runCommand(line.split(" "), {
      control: {
        checkCluster: (request) => handlers.checkCluster(request, LOCAL),
        acceptRisk: (request) => handlers.acceptRisk(request, LOCAL),
        setMonitoring: (request) => handlers.setMonitoring(request, LOCAL),
      },
    });
  /** The severity and ID of each printed risk beyond the baseline. */
  const risks = async () =>
    [...(await run("doctor --cluster")).out.matchAll(/^([A-Z]+) +(\S+): /gm)]
      .filter(([, , id = ""]) => !BASELINE.includes(id))
      .map(([, severity, id]) => `${severity} ${id}`);
  return { clock, deps, handlers, hosts, risks, run, store };
}
