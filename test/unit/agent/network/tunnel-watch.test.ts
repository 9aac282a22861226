// The continuous check of the tunnel, with loopback addresses in place of the tunnel.

import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { TOKEN_BYTES } from "../../../../agent/network/path/probe-packet.ts";
import { ProbeSocket } from "../../../../agent/network/path/probe-socket.ts";
import { TunnelWatch } from "../../../../agent/network/path/tunnel-watch.ts";
import { NetworkWorker } from "../../../../native/index.ts";
import { bindProbe } from "../../../../native/network/sockets.ts";
import { openSocket } from "../../../support/agent/open-socket.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { NodeEntry } from "../../../../proto/gen/networks.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const PORT = 4_790;
const REACHED = { reachedNodeIds: ["n2"], missedNodeIds: [] };

class Worker extends NetworkWorker {
  opened = 0;

  override async openProbe({ address }: { readonly address: string }): ReturnType<NetworkWorker["openProbe"]> {
    this.opened += 1;
    await settled();
    return bindProbe(openSocket("udp"), { address, port: PORT });
  }
}

function openNode(t: TestContext) {
  const subnet = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  const [worker, clock, path] = [new Worker(), new ManualClock(), mkdtempSync(join(tmpdir(), "tunnel-watch-"))];
  const entries = [1, 2].map((at) => NodeEntry.create({ id: `n${at}`, ingressAddresses: [`${subnet}.${at}/24`] }));
  const nodes = new Map(entries.map((entry) => [entry.id, entry]));
  const tunnel = { address: `${subnet}.1`, device: "lo", path, mtu: 1_450 };
  const watch = new TunnelWatch({ worker, clock, logger: silentLogger, view: () => ({ nodeId: "n1", nodes, tunnel }) });
  t.after(() => {
    watch.stop();
    rmSync(path, { recursive: true, force: true });
  });
  const startPeer = (): void => {
    const address = `${subnet}.2`;
    const { fd } = bindProbe(openSocket("udp"), { address, port: PORT });
    const peer = new ProbeSocket({ fd, address, token: new Uint8Array(TOKEN_BYTES), number: 0, clock });
    t.after(() => peer.close());
  };
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) await settled(50).then(() => clock.advance(1_000));
    await settled(50);
  };
  return { pass, path, startPeer, watch, worker };
}

test("a socket that works stays open, unless its namespace is deleted", async (t) => {
  const { pass, path, startPeer, watch, worker } = openNode(t);
  startPeer();
  watch.start();
  await pass(10);
  assert.deepEqual([watch.report(), worker.opened], [REACHED, 1]);
  rmSync(path, { recursive: true });
  await pass(3);
  assert.equal(worker.opened, 2);
});

test("a peer is missed after three lost probes, each from a new socket, and reached after one answer", async (t) => {
  const { pass, startPeer, watch, worker } = openNode(t);
  watch.start();
  await pass(6);
  assert.deepEqual(watch.report(), { reachedNodeIds: [], missedNodeIds: [] });
  await pass(4);
  assert.deepEqual([watch.report(), worker.opened], [{ reachedNodeIds: [], missedNodeIds: ["n2"] }, 3]);
  startPeer();
  await pass(3);
  assert.deepEqual(watch.report(), REACHED);
});
