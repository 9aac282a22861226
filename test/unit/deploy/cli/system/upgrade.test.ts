// Runs `system upgrade` against a scripted daemon: what it does before the managers take over, and its exit status.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { preconditionError, unavailable } from "../../../../../proto/base/errors.ts";
import { TAR_END, memberBlocks } from "../../../../../proto/base/tar-blocks.ts";
import {
  MaintenanceResponse,
  MaintenanceStep_State as Step,
  Maintenance_State as State,
  type StartUpgradeRequest,
} from "../../../../../proto/gen/maintenance.ts";
import { Risk_Severity } from "../../../../../proto/gen/readiness.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

const folder = mkdtempSync(join(tmpdir(), "tsswarm-upgrade-"));
after(() => rmSync(folder, { recursive: true }));

function archive(version, cpu) {
  const top = `tsswarm-${version}-linux-${cpu}`;
  const member = { path: `${top}/files/usr/local/lib/tsswarm/package-version`, data: Buffer.from(`${version}-7\n`) };
  // The CLI in a real archive contains that name too.
  const program = { path: `${top}/cli.js`, data: Buffer.from(`${member.path}\0`) };
  const blocks = [...[{ path: `${top}/`, type: "5" }, program, member].flatMap(memberBlocks), TAR_END];
  writeFileSync(join(folder, top), gzipSync(Buffer.concat(blocks)));
  return join(folder, top);
}

const [NEW, NEW_ARM, OLD] = [archive("0.5.0", "x64"), archive("0.5.0", "arm64"), archive("0.4.0", "x64")];

const response = (fields = {}) =>
  MaintenanceResponse.create({
    maintenance: { id: "u1", upgrade: { version: "0.5.0-7" }, steps: [{ nodeId: "1", nodeName: "w1" }], ...fields },
  });

interface Script {
  backupError?: string;
  missingImages?: object[];
  destinations?: readonly string[];
  end?: object;
  risks?: object[];
  startError?: Error;
}

async function upgrade(words: readonly string[], script: Script = {}) {
  const { backupError = "", destinations = ["disk"], end = { state: State.UPGRADED }, risks = [], startError } = script;
  const writes = [];
  const control = {
    startUpgrade: ({ packages, plan }: StartUpgradeRequest) => {
      if (!plan) writes.push(`start ${packages.map(({ imageId }) => imageId).join()}`);
      return plan || !startError ? Promise.resolve(response()) : Promise.reject(startError);
    },
    getMaintenance: () => Promise.resolve(response(end)),
    checkCluster: () => Promise.resolve({ risks }),
    listBackupDestinations: () =>
      Readable.from([{ destinations: destinations.map((name) => ({ destination: { name } })) }]),
    startBackup: ({ destination }) => {
      writes.push(`backup ${destination}`);
      return Promise.resolve({ started: true, warnings: [] });
    },
    watchBackup: () =>
      Readable.from([{ state: { error: backupError, warnings: [], missingImages: script.missingImages ?? [] } }]),
  };
  const local = {
    async *importImage(upload: AsyncIterable<{ part: { value: Record<string, string> } }>) {
      const { platform, reference } = (await Array.fromAsync(upload))[0].part.value;
      yield { imageId: `i${writes.push(`${reference} ${platform}`)}` };
    },
    backup: () => Readable.from([{ chunk: new Uint8Array(), warning: "project files are NOT in this backup" }]),
    removeImage: ({ ref }) => Promise.resolve(writes.push(`remove ${ref}`)),
  };
  return { ...(await runCommand(["system", "upgrade", ...words], { control, local })), writes };
}

test("it backs up, uploads each package and starts, despite warnings and accepted errors", async () => {
  const risks = [{ severity: Risk_Severity.WARNING }, { severity: Risk_Severity.ERROR, accepted: true }];
  const { code, err, out, writes } = await upgrade([NEW, NEW_ARM, "--previous", OLD], { risks });
  assert.equal(code, 0, err);
  assert.deepEqual(writes, [
    "backup disk",
    "tsswarm-package:0.5.0-7-archive-amd64 linux/amd64",
    "tsswarm-package:0.5.0-7-archive-arm64 linux/arm64",
    "tsswarm-package:0.4.0-7-archive-amd64 linux/amd64",
    "start i2,i3,i4",
  ]);
  assert.match(out, /The upgrade to 0.5.0-7 succeeded.*\n.*--finish/);
});

test("an incomplete backup stops the upgrade, unless it is forced", async () => {
  const toFile = (name: string) => ["--backup", join(folder, name), "--passphrase-file", join(folder, "passphrase")];
  writeFileSync(join(folder, "passphrase"), "open sesame");
  const script = { missingImages: [{ name: "web:1" }] };
  for (const flags of [[], toFile("lacking")]) {
    const { code, err, writes } = await upgrade([NEW, ...flags], script);
    assert.match(err, /the backup lacks images or files .* --force/);
    assert.deepEqual([code, writes], [1, flags.length === 0 ? ["backup disk"] : []]);
  }
  for (const flags of [[], toFile("forced")]) assert.equal((await upgrade([NEW, "--force", ...flags], script)).code, 0);
});

test("a plan changes nothing", async () => {
  const { code, out, writes } = await upgrade([NEW, "--plan"]);
  assert.deepEqual([code, writes], [0, []]);
  assert.match(out, /Would upgrade w1 to 0.5.0-7/);
});

test("bad input and a cluster that is not ready change nothing", async () => {
  const truncated = join(folder, "truncated");
  writeFileSync(truncated, readFileSync(NEW).subarray(0, -12));
  const silent = { risks: [{ id: "silent/w1", severity: Risk_Severity.UNKNOWN, detail: "no response" }] };
  for (const [words, expected, script] of [
    [[], /specify the new package/],
    [[truncated], /download it again/],
    [[NEW, OLD], /specify one new version/],
    [[NEW, NEW], /for the same hosts/],
    [[NEW, "--previous", NEW], /is the new version/],
    [[NEW, "--rollback"], /--rollback takes no package/],
    [["--finish", "--plan"], /cannot be used with|conflict/],
    [[NEW, "--monitor", "0s"], /longer than 0/],
    [[NEW, "--backup", OLD, "--passphrase-file", import.meta.filename], /exists/],
    [[NEW, "--plan", "--backup", "new.backup"], /must be encrypted: .*--passphrase-file/],
    [[NEW], /--backup FILE/, { destinations: [] }],
    [[NEW], /--backup-to: a, b/, { destinations: ["a", "b"] }],
    [[NEW], /silent\/w1: no response/, silent],
  ]) {
    const { code, err, writes } = await upgrade(words, script);
    assert.match(err, expected);
    assert.deepEqual([code, writes], [1, []]);
  }
  assert.equal((await upgrade([NEW, "--force"], silent)).code, 0);
});

test("nothing is upgraded if the backup fails", async () => {
  const { code, writes } = await upgrade([NEW], { backupError: "the disk is full" });
  assert.deepEqual([code, writes], [1, ["backup disk"]]);
});

test("a rejected start removes the images, unless it may have happened", async () => {
  const rejected = await upgrade([NEW, "--no-backup"], { startError: preconditionError("w1 is down") });
  assert.deepEqual([rejected.code, rejected.writes.at(-1)], [1, "remove i1"]);
  const unknown = await upgrade([NEW, "--no-backup"], { startError: unavailable("the leader changed") });
  assert.deepEqual([unknown.code, unknown.writes.at(-1)], [1, "start i1"]);
  assert.match(unknown.err, /may have started/);
});

test("a rollback, or the success of another upgrade, is a failure", async () => {
  const steps = [{ nodeId: "1", nodeName: "w1", state: Step.ROLLED_BACK }];
  const { code, err, out } = await upgrade([NEW], { end: { state: State.ROLLED_BACK, error: "w1 crashed", steps } });
  assert.deepEqual([code, err], [1, "the upgrade to 0.5.0-7 was rolled back: w1 crashed\n"]);
  assert.match(out, /^w1: rolled back$/m);
  assert.equal((await upgrade([NEW], { end: { id: "u2", state: State.UPGRADED } })).code, 1);
});
