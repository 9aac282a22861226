// Debian's etcd from docs/examples/etcd. Its health check needs a quorum, so members must find each other before they are healthy.

import assert from "node:assert/strict";
import { test } from "node:test";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { programFiles, unpackedDir } from "./support/debian-image.ts";
import { Machines } from "./support/machines.ts";
import { type Member, PeerCluster } from "./support/peer-cluster.ts";
import { runPeerScenario } from "./support/peer-scenario.ts";

const archive = writeTar(programFiles(unpackedDir("etcd"), ["usr/bin/etcd", "usr/bin/etcdctl"]));
const machines = await Machines.open({ name: "etcd", release: process.env["TSSWARM_TEST_RELEASE"] });

function etcdctl({ containerId, node }: Member, ...words: readonly string[]): Promise<string> {
  return machines.run(["exec", containerId, "etcdctl", ...words], node);
}

const cluster = new PeerCluster(machines, {
  name: "etcd",
  archive,
  imageChanges: ["ENV PATH=/usr/bin:/bin"],
  async write(member, value) {
    await etcdctl(member, "put", value, value);
  },
  async read(member) {
    // This calls every member at the URL that it advertises.
    const status = await etcdctl(member, "endpoint", "status", "--cluster");
    const urls = [1, 2, 3].map((slot) => `http://etcd-${slot}:2379`);
    assert.deepEqual(status.match(/^[^,\n]+/gm)?.toSorted(), urls);
    return (await etcdctl(member, "get", "--prefix", "value-", "--print-value-only")).split("\n");
  },
});

test("three etcd members find each other by host name and keep their data", () => runPeerScenario(cluster));
