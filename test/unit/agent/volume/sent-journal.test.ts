// After a crash at any point of a change or of its undoing, a directory's volume has one version or the other.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { test } from "node:test";
import { LocalVolumes } from "../../../../agent/volume/local.ts";
import { applyChange } from "../../../../agent/volume/sent/change.ts";
import { recover } from "../../../../agent/volume/sent/journal.ts";
import { listOfSeed } from "../../../../agent/volume/sent/lists.ts";
import { systemClock as clock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../proto/base/random.ts";
import { FilesChange, MountedImage } from "../../../../proto/gen/specs.ts";
import { DIRECTORY_LABEL, changedAtOf } from "../../../../proto/model/volume/directory.ts";
import { packJson } from "../../../../proto/rpc/sent-files.ts";
import { undoChange } from "../../../../agent/volume/sent/undo.ts";

const { signal } = new AbortController();
const FIRST = { code: "1", "old/a": "", swap: "", "db/table": "1" };
const SECOND = { code: "2", "new/b": "", "swap/c": "", "db/table": "2" };
const OWN = { upload: "photo", "db/log": "orders" };

function write(root: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
}

function read(root: string): object {
  const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = files.map(({ name, parentPath }) => join(parentPath, name));
  return Object.fromEntries(paths.map((path) => [relative(root, path), readFileSync(path, "utf8")]));
}

async function opened(dir: string): Promise<LocalVolumes> {
  const volumes = new LocalVolumes({ dir, clock, random, logger });
  await volumes.open();
  return volumes;
}

test("a crash leaves the files of one version", async (t) => {
  const home = mkdtempSync("/dev/shm/journal-");
  t.after(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  const seedOf = (layer: string) => ({ ...MountedImage.create({ subpath: "files" }), layers: [join(home, layer)] });
  write(join(home, "1/files"), FIRST);
  write(join(home, "2/files"), SECOND);
  const list = { ...(await listOfSeed(join(home, "2"), signal)), replaced: [["/db", true]] };
  writeFileSync(join(home, "2/list"), await packJson(list));
  const volumes = await opened(join(home, "node"));
  const request = { name: "site", driver: "", options: {}, labels: { [DIRECTORY_LABEL]: "." }, seed: seedOf("1") };
  await volumes.create(request, signal);
  write(volumes.dirOf("site"), OWN);

  // The code checks its signal before each file, so the disk is copied there as a crash would leave it.
  const crashes: string[] = [];
  const copying = Object.assign(new AbortController().signal, {
    throwIfAborted() {
      const dir = join(home, `crash-${crashes.length}`);
      mkdirSync(dir);
      execFileSync("cp", ["-a", join(home, "node/site"), dir]);
      crashes.push(dir);
    },
  });
  const [before, after] = [
    { ...FIRST, ...OWN },
    { ...SECOND, upload: "photo" },
  ];
  const change = FilesChange.create({ atMs: 10, replaces: true });
  const sent = { change, seed: seedOf("2"), blocker: undefined };
  await volumes.withDirectory("site", (directory) => applyChange(directory, sent, copying), signal);
  assert.deepEqual(read(volumes.dirOf("site")), after);
  await volumes.withDirectory("site", (directory) => undoChange(directory, change, copying), signal);
  assert.deepEqual(read(volumes.dirOf("site")), before);

  const mixtures = new Set(crashes.map((dir) => JSON.stringify(read(join(dir, "site/_data")))));
  assert.ok(mixtures.size > 8, `only ${mixtures.size} states were seen`);
  for (const dir of crashes) {
    const restarted = await opened(dir);
    await restarted.withDirectory("site", recover, signal);
    assert.deepEqual(
      read(restarted.dirOf("site")),
      changedAtOf(restarted.get("site")) === change.atMs ? after : before,
    );
    await restarted.withDirectory("site", (directory) => undoChange(directory, change, signal), signal);
    assert.deepEqual(read(restarted.dirOf("site")), before);
  }
});
