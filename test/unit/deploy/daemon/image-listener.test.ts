// Tests the image sharing port: it is reported to the leader, and the node runs without it if it is in use.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { ImagePeers, type NodeIdentity } from "../../../../agent/index.ts";
import { openImageListener } from "../../../../deploy/daemon/image-listener.ts";
import { parseDaemonOptions } from "../../../../deploy/daemon/options.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import type { TellImagesRequest } from "../../../../proto/gen/blobs.ts";
import { makeClusterCa } from "../../../support/cluster-ca.ts";
import { spinUntil } from "../../../support/spin-until.ts";
import { MemoryContent } from "../../../support/image-nodes.ts";

test("a port in use disables only image sharing, and the leader is told why", async () => {
  const surroundings = { clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const peers = new ImagePeers({ ...surroundings, held: new MemoryContent(), images: () => [] });
  const told: Partial<TellImagesRequest>[] = [];
  const over = new AbortController();
  const leader = {
    tell: (request: Partial<TellImagesRequest>) => {
      told.push(request);
      return Promise.resolve({});
    },
    find: () => Promise.resolve({ sources: [], unavailable: "" }),
    findTag: () => Promise.resolve({ found: [] }),
    needed: () => Promise.resolve({ needs: [] }),
    mayRead: () => Promise.resolve({ allowed: false }),
  };
  const telling = peers.tracker.run(leader, over.signal).catch(() => undefined);
  const tls = await (await makeClusterCa({ seed: 3 })).certify({ role: "worker" });
  const identity = { tls, onChange: () => () => undefined } as unknown as NodeIdentity;
  const other = createServer().listen(0, "127.0.0.1");
  await once(other, "listening");
  const { port } = other.address() as AddressInfo;
  const open = (): Promise<() => Promise<void>> =>
    openImageListener({
      ...{ ...surroundings, identity, peers, listenAddr: "127.0.0.1:2377" },
      options: parseDaemonOptions(["--image-port", String(port)]),
    });
  const without = await open();
  await spinUntil(() => (told.at(-1)?.problem ?? "") !== "");
  assert.equal(told.at(-1)?.port, 0);
  assert.match(told.at(-1)?.problem ?? "", new RegExp(`cannot listen on port ${port}/tcp .*EADDRINUSE.*--image-port`));
  await without();
  other.close();
  await once(other, "close");
  const close = await open();
  await spinUntil(() => told.at(-1)?.port === port);
  assert.equal(told.at(-1)?.problem, "");
  await close();
  over.abort(new Error("the test is over"));
  await telling;
});
