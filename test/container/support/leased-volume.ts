// A node with one volume, real containers and a real guard. The test plays the standby and the leader.

import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { VolumeLeases } from "../../../agent/volume/lease/leases.ts";
import { leaseRecord } from "../../../agent/volume/lease/records.ts";
import { openCgroups } from "../../../native/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { NEVER, openEngine } from "./engine.ts";
import { makeTestBed } from "./tiny-root.ts";

export const DATA = Mount.create({ type: Mount_Type.VOLUME, source: "data", target: "/data" });
const LEASE = { id: "lease", volume: "data", standbyNodeId: "w2", maxLossMs: 60_000 };
const WRITER = 'trap "echo stopped >> /data/rows; exit" TERM; while echo row >> /data/rows; do sleep 0.01; done';

/** With `isRebooted`, it starts as after a power failure with an armed lease of the preceding release. */
export async function leasedVolume(t: TestContext, { isRebooted = false } = {}) {
  const bed = makeTestBed();
  const { base, cgroupParent } = bed;
  const paths = { stateDir: base, runDir: base, cgroupParent };
  const leader = { isArmed: false, isReachable: false, replaced: false, disarms: 0 };
  const refusing = new Set<string>();
  const setRefusing = ({ id }: { id: string }, refuses) =>
    Promise.resolve(refusing[refuses ? "add" : "delete"](id)).then(() => true);
  let leases!: VolumeLeases;
  const node = await openEngine(bed, "state", {
    leasesOf: (volumes) =>
      (leases = new VolumeLeases({ ...paths, volumes, setRefusing, isMember: () => true, clock, random, logger })),
  });
  const client = {
    armVolumeLease: () => Promise.resolve((leader.isArmed = true)),
    disarmVolumeLease: () => {
      leader.disarms += 1;
      return leader.isReachable
        ? Promise.resolve(Object.assign(leader, { isArmed: false }))
        : Promise.reject(new Error("cut"));
    },
  };
  void leases.leader.run(client, "session", NEVER);
  await node.volumes.create({ name: "data", driver: "", labels: {}, options: {} }, NEVER);
  if (isRebooted) await leaseRecord({ dir: join(base, "leases"), key: "old" }).save(LEASE);
  const service = await leases.load();
  t.after(async () => {
    Object.assign(leader, { isReachable: true, replaced: false });
    await leases.disarmAll("the test has ended");
    await Promise.all(node.engine.list().map((container) => container.remove({ force: true, volumes: true })));
    node.close();
    await openCgroups().removeTree(cgroupParent, NEVER);
    bed.remove();
  });
  const guardDir = () => globSync(`${base}/guards/*`)[0] ?? "";
  const fences = () =>
    openCgroups()
      .children(cgroupParent)
      .filter((name) => name.startsWith("volume-"));
  const events = () =>
    readFileSync(`${openCgroups().find(`${cgroupParent}/${fences()[0]}`)?.v2Dir}/cgroup.events`, "utf8");
  const size = () => statSync(join(node.volumes.dirOf("data"), "rows"), { throwIfNoEntry: false })?.size ?? 0;
  const until = (isDone: () => boolean) =>
    eventually(
      () => isDone() || undefined,
      () => String(isDone),
      { boundMs: 15_000 },
    );
  const holder = () => service.homes.holderOf("data");
  const grant = () => {
    const renewal = holder().renewal();
    holder().take(LEASE, { ...renewal, snapshotMs: renewal.sentMs });
  };
  const untilWritten = (before = size()) => until(() => size() > before);
  const untilFrozen = () => until(() => events().includes("frozen 1"));
  return {
    ...node,
    base,
    leader,
    leases,
    refusing,
    fences,
    grant,
    holder,
    guardDir,
    size,
    until,
    untilFrozen,
    untilWritten,
    arm: () => Promise.try(grant).then(() => until(() => leader.isArmed)),
    expire: (text = "1\n") => Promise.try(() => writeFileSync(`${guardDir()}/deadline`, text)).then(untilFrozen),
    write: async (options = {}, mounts = [DATA]) => {
      const container = await node.run(WRITER, { container: { mounts }, options });
      return untilWritten().then(() => container);
    },
    ownCgroup: { cgroupParent: `${cgroupParent}/own` },
  };
}
