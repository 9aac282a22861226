// Lists many backups on a distant S3 server, without a cache.

import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { SHORT } from "../../agent/volume/restic/restic.ts";
import { serveS3 } from "./support/rclone.ts";
import { PASSPHRASE, resticRig, writeEncrypted } from "./support/restic.ts";

const BACKUPS = 800;
const DELAY_MS = 100;
const LIMITS = { ...SHORT, stallMs: 12_000 };

test("a listing that makes progress may take longer than the limit for a stall", async (t) => {
  const { dir, location, plain, repositories } = resticRig(t, { limits: LIMITS });
  await plain("init");
  const key = await plain("cat", "masterkey");
  const snapshot = { tree: "0".repeat(64), paths: ["/volume"], hostname: "tsswarm", tags: ["volume=data"] };
  for (let hour = 0; hour < BACKUPS; hour += 1)
    writeEncrypted(join(location.url, "snapshots"), { ...snapshot, time: new Date(hour * 3_600_000) }, key);
  cpSync(location.url, join(dir, "s3/backups/prod"), { recursive: true });
  const { accessKeyId, endpoint, secretAccessKey, stop } = await serveS3({ dir: join(dir, "s3") });
  t.after(stop);
  const proxy = createServer(({ headers, method, url = "" }, response) => {
    setTimeout(() => {
      request(endpoint + url, { headers, method }, (reply) => {
        reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers));
      })
        .on("error", () => response.destroy())
        .end();
    }, DELAY_MS);
  }).listen(0, "127.0.0.1");
  t.after(() => proxy.close());
  await once(proxy, "listening");
  const url = `s3:http://127.0.0.1:${(proxy.address() as AddressInfo).port}/backups/prod`;
  const repository = { ...location, url, accessKeyId, secretAccessKey, password: PASSPHRASE };
  const startMs = performance.now();
  const { backups } = await repositories.list(repository, "data", t.signal);
  const tookMs = performance.now() - startMs;
  t.diagnostic(`listed ${backups.length} backups in ${Math.round(tookMs)} ms`);
  assert.equal(backups.length, BACKUPS);
  assert.ok(tookMs > LIMITS.stallMs);
});
