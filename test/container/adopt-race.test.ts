// Adopts a container whose shim accepts the connection and then exits without a reply.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import { Harness, bound } from "./support/harness.ts";
import { newId } from "./support/tiny-root.ts";

const harness = new Harness();
after(() => harness.close());

async function adoptWhileShimCloses({ recordsExit }: { readonly recordsExit: boolean }) {
  const id = newId();
  const dir = harness.bed.dirOf(id);
  const { cgroupParent, runDir } = harness.bed;
  for (const each of [dir, runDir]) mkdirSync(each, { recursive: true });
  await using shim = createServer((socket) => {
    if (recordsExit) writeFileSync(join(dir, "exit.json"), JSON.stringify({ code: 3, signal: 0 }));
    socket.destroy();
  });
  await once(shim.listen(join(runDir, id.slice(0, 12))), "listening");
  return await harness.runtime.adopt({ id, dir, runDir, cgroupParent }, bound());
}

test("a container that exits during its adoption keeps its exit code", async () => {
  assert.partialDeepStrictEqual(await adoptWhileShimCloses({ recordsExit: true }), {
    kind: "exited",
    exit: { code: 3 },
  });
});

test("a container is not taken for exited only because its shim closes the connection", async () => {
  await assert.rejects(adoptWhileShimCloses({ recordsExit: false }), /shim has exited/);
});
