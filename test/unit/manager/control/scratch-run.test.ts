// The job of a `service run --at`: nothing in it leads to the real data, and its copies last as long as it does.

import assert from "node:assert/strict";
import { test } from "node:test";
import { demandsOf, volumeBytes } from "../../../../manager/lifecycle/users/quotas/volume-usage.ts";
import { Review } from "../../../../manager/control/deployer/review.ts";
import { keepScratchJobs } from "../../../../manager/features/one-off/scratch/jobs.ts";
import { copiedVolumes } from "../../../../manager/features/one-off/scratch/mounts.ts";
import { checkScratchRequest, scratchRun } from "../../../../manager/features/one-off/scratch/spec.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { EarlierData, RunServiceRequest } from "../../../../proto/gen/one-off.ts";
import { ScratchCopy } from "../../../../proto/gen/scratch-runs.ts";
import { Mount_Type, NamespaceMode } from "../../../../proto/gen/specs.ts";
import { levelForTask } from "../../../../proto/model/features.ts";
import { normalizeService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { Bench, HOST_BIND, service } from "./users/deployer/support/bench.ts";

const { BIND, VOLUME } = Mount_Type;
const DATA = { type: VOLUME, source: "shop_data", target: "/data", volumeOptions: { size: "1G" } };
const PLAN = { nodeId: "n1", copies: [ScratchCopy.create({ stagedId: "copy1", volume: "shop_data" })], sources: [] };

function serviceWith(...fields: Parameters<typeof service>) {
  return normalizeService(Service.create({ id: "web", spec: service(...fields) }));
}

function derive(bench: Bench, real: ReturnType<typeof serviceWith>, more: Partial<EarlierData> = {}) {
  const earlier = { ...EarlierData.create(), ...more };
  const request = RunServiceRequest.create({ args: ["psql"], env: ["A=1"], earlier });
  checkScratchRequest(bench.fake.store.view(), real, request);
  const { notes, spec } = scratchRun(bench.fake.store.view(), real, { earlier, request, jobId: "job123", plan: PLAN });
  return { notes, spec: normalizeServiceSpec(spec) };
}

test("the service's own command runs, cut off from the real volumes, the host and the network", async () => {
  const bench = await Bench.open();
  const mounts = [
    DATA,
    { type: BIND, source: "/var/run/docker.sock", target: "/docker.sock", readOnly: true },
    { type: BIND, source: "/etc/localtime", target: "/etc/localtime" },
    { type: BIND, source: "/srv/wal", target: "/wal" },
  ];
  const real = serviceWith({ args: ["serve"], mounts, privileged: true, ipcMode: NamespaceMode.HOST });
  const { notes, spec } = derive(bench, real, { emptyPaths: ["/wal/"] });
  const { container, networks, oneOff, placement } = spec.task;
  assert.deepEqual(
    container.mounts.map(({ readOnly, source, target }) => [target, source, readOnly]),
    [
      ["/data", "", false],
      ["/etc/localtime", "/etc/localtime", true],
      ["/wal", "", false],
    ],
  );
  assert.deepEqual([container.args, container.env, oneOff?.scratch?.command?.args], [["serve"], [], ["psql"]]);
  assert.deepEqual([container.privileged, container.ipcMode], [false, NamespaceMode.PRIVATE]);
  assert.deepEqual(
    networks.map(({ target }) => bench.fake.store.view().networks.get(target)?.spec.name),
    ["none"],
  );
  assert.ok(container.hosts.includes("127.0.0.1 shop_web"));
  assert.ok(placement.constraints.includes("node.id==n1"));
  assert.equal(levelForTask(spec.task), 5);
  assert.equal(notes.length, 2);
});

test("storage without a history is rejected unless it is replaced", () => {
  const nfs = { type: "nfs", o: "addr=nas", device: ":/x" };
  for (const mount of [
    { type: BIND, source: "/srv/files", target: "/files" },
    { type: VOLUME, source: "shop_files", target: "/files", volumeOptions: nfs },
  ]) {
    const real = serviceWith({ mounts: [DATA, mount] });
    assert.throws(() => copiedVolumes(real, []), /add --empty \/files/);
    assert.deepEqual(
      copiedVolumes(real, ["/files"]).map(({ volume }) => volume),
      ["shop_data"],
    );
    assert.throws(() => copiedVolumes(real, ["/file"]), /has no mount at that path/);
  }
});

test("a deployer cannot read the earlier data of a service that they could not start", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service(HOST_BIND));
  const earlier = { at: { time: { $case: "agoMs", value: 0 } }, emptyPaths: ["/srv"] } as const;
  const request = RunServiceRequest.create({ ref: "shop_web", args: ["true"], earlier });
  await assert.rejects(bench.ci.runService(request, LOCAL), { code: "PermissionDenied" });
});

test("a backup's copy counts toward a deployer's volume limit", async () => {
  const bench = await Bench.open();
  const { spec } = derive(bench, serviceWith({ mounts: [DATA] }));
  const copies = [ScratchCopy.create({ stagedId: "copy1", sizeBytes: 5_000 })];
  const oneOff = { ...spec.task.oneOff, scratch: { nodeId: "n1", copies } };
  const demands = demandsOf(bench.fake.store.view(), { ...spec, task: { ...spec.task, oneOff } });
  assert.equal(volumeBytes(new Review(bench.fake.store.view(), bench.user), demands), 5_000);
});

test("each copy has a volume job until the run is removed", async () => {
  const bench = await Bench.open();
  const { store } = bench.fake;
  const job = normalizeService(
    Service.create({ id: "job123", spec: derive(bench, serviceWith({ mounts: [DATA] })).spec }),
  );
  const stop = new AbortController();
  const worker = keepScratchJobs({ clock: new ManualClock(), store }, stop.signal);
  const jobs = async (): Promise<string[]> => {
    await new Promise(setImmediate);
    return store
      .view()
      .volumeJobs.all()
      .map(({ id, nodeId, work }) => `${id} ${nodeId} ${work?.$case}`);
  };
  await store.update((tx) => tx.services.create(job));
  assert.deepEqual(await jobs(), ["copy1 n1 scratch"]);
  await store.update((tx) => tx.services.remove(job.id));
  assert.deepEqual(await jobs(), []);
  stop.abort();
  await Promise.allSettled([worker]);
});
