// Starts the planned operations that move a protected volume, as a user would, and cleans up after them.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { defined } from "../../../proto/base/assert.ts";
import { UpdateNodeRequest } from "../../../proto/gen/control.ts";
import type { StreamRequest } from "../../../proto/gen/dispatcher.ts";
import { HostReport, Maintenance_State, StartRebootRequest } from "../../../proto/gen/maintenance.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import type { AgentHooks } from "../agent.ts";
import { noWorkloads } from "../reboots.ts";
import { type Director, FAILOVER_MS } from "./director.ts";
import type { Host } from "./host.ts";
import { VOLUME as name } from "./world.ts";

export type Roles = Readonly<Record<"home" | "standby" | "target", Host>>;

export interface Operation {
  /** Otherwise the target is the standby. */
  readonly hasThirdNode?: true;
  readonly start: (director: Director, roles: Roles) => void;
  readonly end?: (director: Director, roles: Roles) => Promise<unknown>;
}

export function viewOf({ world }: Director): ReadTx | undefined {
  return world.admin().leader()?.store.view();
}

export function cancelMove(director: Director): void {
  director.send((control) => control.cancelVolumeMove({ name, fromRef: "" }, LOCAL));
}

function move(director: Director, { target }: Roles): void {
  director.send((control) => control.moveVolume({ name, nodeRef: target.id, fromRef: "", dryRun: false }, LOCAL));
}

function setDrained(director: Director, { id }: Host, isDrained: boolean): void {
  const { meta, spec } = defined(viewOf(director)?.nodes.get(id), "the node");
  const availability = isDrained ? NodeSpec_Availability.DRAIN : NodeSpec_Availability.ACTIVE;
  const request = UpdateNodeRequest.create({ id, version: meta.version });
  const change = { availability, drainMovesVolumes: isDrained || undefined };
  director.send((control) => control.updateNode({ ...request, spec: { ...spec, ...change } }, LOCAL));
}

/** The host goes off as soon as the leader lets it. */
function shutDown({ world }: Director, { home }: Roles): void {
  const daemon = defined(home.daemon, "the daemon");
  daemon.stopping = "host";
  const poll = (): void => {
    if (home.daemon === daemon && daemon.mayShutDown) home.powerOff();
    else if (home.daemon === daemon) world.scheduler.after(50, poll);
  };
  poll();
}

export const OPERATIONS = {
  "a move to the standby": { start: move },
  "a move to a third node": { hasThirdNode: true, start: move },
  "a drain": {
    start: (director, { home }) => setDrained(director, home, true),
    end: (director, { home }) => {
      setDrained(director, home, false);
      return director.wait(1_000);
    },
  },
  "a reboot": {
    start: (director, { home }) =>
      director.send((control) => control.startReboot(StartRebootRequest.create({ nodeRefs: [home.id] }), LOCAL)),
    end: (director) =>
      director.expect("the reboot ends", FAILOVER_MS, () => {
        const view = viewOf(director);
        return view !== undefined && maintenanceOf(view)?.state !== Maintenance_State.RUNNING;
      }),
  },
  "a shutdown": {
    start: shutDown,
    end: (director, { home }) => director.expect("the home goes off", FAILOVER_MS, () => !home.hasPower),
  },
} as const satisfies Readonly<Record<string, Operation>>;

/** What a reboot needs of a worker before it switches its volumes. */
export function rebootHooks(): AgentHooks {
  const report = HostReport.create({ bootId: "0", hasSystemd: true });
  const queries: StreamRequest[] = [];
  return {
    session: ({ streams }) => {
      queries.push(...streams.filter(({ open }) => open?.kind?.$case === "workloads"));
    },
    report: async ({ context, handlers }) => {
      for (const query of queries.splice(0)) await Array.fromAsync(handlers.stream(noWorkloads(query), context));
    },
    follow: async ({ context, handlers, sessionId }) => {
      await handlers.reportHost({ sessionId, report }, context);
    },
  };
}
