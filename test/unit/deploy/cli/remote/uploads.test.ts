// Tests that an upload moves to another manager of the context if its own is full or dies, and for no other error.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { storeFiles } from "../../../../../deploy/client/operations/up/store-files.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { wrapDiskFullError } from "../../../../../proto/base/disk-full.ts";
import { exhausted, hasReason } from "../../../../../proto/base/errors.ts";
import { failureOf, trailersOf } from "../../../../../proto/buildkit/status.ts";
import { type ImageUpload, VersionResponse } from "../../../../../proto/gen/local.ts";
import { clientFor, serveManager, withData } from "./fixtures.ts";

const NO_SPACE = wrapDiskFullError({ code: "ENOSPC" }, "/state");
const CHUNK = new Uint8Array(1_000);

/** Each manager fails in its own way after the first chunk, or stores the upload. */
async function managers(t: TestContext, faults: readonly (Error | "dies" | "none")[]) {
  const stored: number[] = faults.map(() => 0);
  const servers = await Promise.all(
    faults.map(async (fault, at) => {
      const rpc = {
        version: () => Promise.resolve(VersionResponse.create({ version: "0.5.0" })),
        async *storeFiles(parts: AsyncIterable<ImageUpload>) {
          let bytes = 0;
          for await (const { part } of parts) {
            if (part?.$case !== "chunk") continue;
            if (fault === "dies") {
              server.stop();
              return;
            }
            if (fault !== "none") throw fault;
            bytes += part.value.length;
          }
          stored[at] = (stored[at] ?? 0) + bytes;
          yield { digest: `on ${at}` };
        },
        async *replicateFiles() {
          yield await Promise.resolve({ found: true });
        },
      };
      const server = await serveManager(t, { rpc });
      return server;
    }),
  );
  const { client, version, warnings } = await clientFor(t, withData(servers.map(({ url }) => url)), "up");
  const { signal } = t;
  const user = { ...client, signal, clock: systemClock, now: Date.now, isLimitedUser: () => Promise.resolve(true) };
  const archive = () => ReadableStream.from([CHUNK, CHUNK, CHUNK]);
  const packed = { archive, archiveHash: "", bytes: 3_000, content: "", hasList: false, rootOnly: [], skipped: [] };
  const store = async (): Promise<string> =>
    (await storeFiles(user, { stack: "app", path: "./conf", packed }, () => undefined)).image.digest;
  return { client, store, stored, version, warnings };
}

test("uploads pass over a full manager and one that dies in mid-stream, and later calls follow them", async (t) => {
  const { store, stored, version, warnings } = await managers(t, [NO_SPACE as Error, "dies", "none"]);
  assert.deepEqual(await Promise.all([store(), store(), store()]), ["on 2", "on 2", "on 2"]);
  assert.deepEqual(stored, [0, 0, 9_000]);
  assert.equal(warnings.length, 2);
  assert.match(warnings[0] ?? "", /using tcp:.* failed: no space left/);
  assert.equal(await version(), "0.5.0");
});

test("if every manager is full, the error says so", async (t) => {
  const { store } = await managers(t, [NO_SPACE as Error, NO_SPACE as Error]);
  await assert.rejects(store(), /failed to store \.\/conf: no space left/);
});

test("a limit is not evaded on another manager, and an image stays where later commands look for it", async (t) => {
  const { client, store, warnings } = await managers(t, [exhausted("too many versions"), "none"]);
  await assert.rejects(store(), /too many versions/);
  await assert.rejects(
    client.upload(() => Promise.reject(NO_SPACE as Error), { isForNode: true }),
    /no space left/,
  );
  assert.deepEqual(warnings, []);
});

test("a build's status says whether it ran out of space", () => {
  const received = (error: unknown) => failureOf({ ...trailersOf(error), "grpc-status": "2" } as never);
  assert.ok(hasReason(received(NO_SPACE), "no-space"));
  assert.ok(!hasReason(received(exhausted("no space left")), "no-space"));
});
