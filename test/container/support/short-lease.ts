// A short lease for two volumes between two real keepers. The test plays the leader, the pipe and the replication.

import { mkdirSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileBoard } from "../../../agent/volume/lease/keeper/files.ts";
import { VolumeLeases } from "../../../agent/volume/lease/leases.ts";
import type { LeasesOptions } from "../../../agent/volume/lease/paths.ts";
import type { JobProgress, JobRun } from "../../../agent/volume/types.ts";
import { socketPair } from "../../../native/socket-pair.ts";
import { supervisorPid } from "../../../native/supervisor.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import { VolumeJob } from "../../../proto/gen/volume-jobs.ts";
import { NEVER } from "./engine.ts";
import { leasedVolume } from "./leased-volume.ts";

const WORK = { epoch: 1, maxLossMs: 15_000, others: [{ name: "more", epoch: 1 }], isShort: true };
const JOB = VolumeJob.create({ id: "short", volume: "data", peerNodeId: "w1", work: { $case: "lease", value: WORK } });

export async function shortLease(t: TestContext, { isDirect = true } = {}) {
  const removal = new AbortController();
  const { signal } = removal;
  const state = { isMember: true, replicates: true, status: {} as JobProgress };
  let stop = (): Promise<void> => Promise.resolve();
  t.after(() => stop());
  const home = await leasedVolume(t);
  const dirs = { home: join(home.base, "keeper"), standby: join(home.base, "standby", "keeper") };
  const base = join(home.base, "standby");
  mkdirSync(base);
  const options = { stateDir: base, runDir: base, isMember: () => state.isMember, clock, random, logger };
  const standby = new VolumeLeases(options as LeasesOptions);
  const [serving, granting] = [(await home.leases.load()).handlers, (await standby.load()).handlers];
  const port = createServer((socket) => home.leases.route(socket, () => socket.destroy()));
  await new Promise<void>((resolve) => port.listen(0, "127.0.0.1", resolve));
  if (isDirect) standby.noteAddress("w1", { host: "127.0.0.1", port: (port.address() as AddressInfo).port });
  const connect = () => {
    const [near, far] = socketPair();
    serving.lease.serve?.(JOB, far, signal).catch(() => undefined);
    return Promise.resolve(near);
  };
  const progress = (status: JobProgress) => void (state.status = status);
  granting.lease.run({ job: JOB, connect, progress, signal } as unknown as JobRun).catch(() => undefined);
  void (async () => {
    while (!signal.aborted) {
      for (const name of state.replicates ? ["data", "more"] : ["data"])
        await standby.grantor.transfer(name, 1, () => Promise.resolve());
      await sleep(300);
    }
  })();
  stop = async () => {
    removal.abort(new SwarmError("Cancelled", "the job was removed"));
    port.close();
    state.isMember = false;
    home.leader.isReachable = true;
    await home.leases.disarmAll("the test has ended");
    await home.until(() => Object.values(dirs).every((dir) => !readFileSync("/proc/mounts", "utf8").includes(dir)));
  };
  await home.until(() => home.leader.isArmed);
  return {
    dirs,
    home,
    standby,
    state,
    term: () => fileBoard(dirs.home).term(JOB.id).read(),
    keeperPid: (side: keyof typeof dirs) => {
      const pid = supervisorPid(dirs[side]);
      return Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8"));
    },
    expire: (revokes: boolean) => {
      const job = VolumeJob.create({ work: { $case: "expireLease", value: { leaseId: JOB.id, revokes } } });
      return granting.expireLease.run({ job, signal: NEVER } as JobRun);
    },
  };
}
