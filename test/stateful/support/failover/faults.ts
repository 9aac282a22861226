// The faults that a database with automatic failover meets, and what each may cost. The test repairs them afterwards.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Direction } from "../../../../deploy/lab/network.ts";
import { succeeded } from "../machines.ts";
import {
  type Scene,
  bringBack,
  killGuard,
  outlastsLease,
  powerOff,
  signalDaemon,
  untilBehind,
  untilDisarmed,
  untilFrozen,
  whileStalled,
} from "./actions.ts";
import { QUORUM } from "./database.ts";

export interface Fault {
  /** Only "fails over" may lose rows, and only "moves" and "fails over" change the writer. */
  readonly outcome: "runs" | "freezes" | "moves" | "fails over";
  readonly apply: (scene: Scene) => Promise<unknown>;
  /** How soon after `apply` the standby must accept writes. The default is the promised 90 seconds. */
  readonly withinMs?: number;
}

function cut(direction: Direction, before?: (scene: Scene) => void): Fault {
  const apply = (scene: Scene) => {
    before?.(scene);
    return scene.lab.cut(scene.home, direction);
  };
  return { outcome: "fails over", apply };
}

function isolated(remedy: (scene: Scene) => Promise<unknown>): Fault {
  const apply = async (scene: Scene) => {
    await powerOff(scene, QUORUM);
    await scene.lab.cut(scene.standby, "both");
    await untilFrozen(scene);
    // Long enough for the health check to fail three times, if it ran.
    await sleep(12_000);
    await remedy(scene);
    await scene.clients.untilWritten(scene.home);
  };
  return { outcome: "freezes", apply };
}

async function runsWithoutQuorum(scene: Scene): Promise<void> {
  await powerOff(scene, QUORUM);
  await outlastsLease(scene);
}

async function onHome({ home, lab }: Scene, ...words: readonly string[]): Promise<void> {
  succeeded(words, await lab.tsswarm(home, words));
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  // Two leases outlast the maximum loss, so replication must continue too.
  quorum: { outcome: "runs", apply: (scene) => runsWithoutQuorum(scene).then(() => outlastsLease(scene)) },
  standby: {
    outcome: "runs",
    apply: async (scene) => {
      await powerOff(scene, [scene.standby]);
      await untilDisarmed(scene);
      await runsWithoutQuorum(scene);
    },
  },
  replication: {
    outcome: "runs",
    apply: (scene) => whileStalled(scene, () => untilBehind(scene).then(() => runsWithoutQuorum(scene))),
  },
  power: { outcome: "fails over", apply: (scene) => powerOff(scene, [scene.home]) },
  partition: cut("both"),
  "cut-in": cut("in"),
  "cut-out": cut("out"),
  "guard-and-supervisor": cut("both", (scene) => killGuard(scene, ["supervisor", "guard"])),
  "guard-and-daemon": cut("both", (scene) => {
    signalDaemon(scene.lab, scene.home, "SIGSTOP");
    killGuard(scene, ["guard"]);
  }),
  watchdog: {
    outcome: "freezes",
    apply: async ({ home, lab }) => {
      signalDaemon(lab, home, "SIGSTOP");
      await sleep(120_000);
      await lab.kill(home);
    },
  },
  "hung-daemon": {
    outcome: "fails over",
    apply: ({ home, lab }) => Promise.try(() => signalDaemon(lab, home, "SIGSTOP")),
    withinMs: 270_000,
  },
  "until-standby": isolated((scene) => bringBack(scene, [scene.standby])),
  "until-quorum": isolated((scene) => bringBack(scene, QUORUM)),
  unfence: isolated(async (scene) => {
    assert.match((await scene.lab.tsswarm(scene.home, ["volume", "unfence", "data"])).stderr, /then add --force/);
    await onHome(scene, "volume", "unfence", "data", "--force");
  }),
  // The standby waives the maximum loss without a leader.
  "maximum-loss": {
    outcome: "runs",
    apply: async (scene) => {
      await powerOff(scene, QUORUM);
      await whileStalled(scene, () => outlastsLease(scene).then(() => outlastsLease(scene)));
    },
  },
  "daemon-stop": { outcome: "runs", apply: (scene) => scene.lab.stop(scene.home).then(() => outlastsLease(scene)) },
  shutdown: {
    outcome: "moves",
    apply: (scene) => onHome(scene, "system", "shutdown").then(() => powerOff(scene, [scene.home])),
  },
  "shutdown-without-quorum": {
    outcome: "moves",
    apply: async (scene) => {
      await powerOff(scene, QUORUM);
      await onHome(scene, "system", "shutdown");
      await powerOff(scene, [scene.home]);
      await bringBack(scene, QUORUM);
    },
  },
  drain: {
    outcome: "moves",
    apply: async ({ home, lab }) => {
      await lab.run("node", "drain", "--move-volumes", "--wait", home);
      await lab.run("node", "update", "--availability", "active", home);
    },
  },
};
