// Runs `buf breaking` against each release: no message, field, enum value or RPC may lose its name, number or type.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { BUF, protoImageOf } from "./buf.ts";
import { type EarlierRelease, RELEASES } from "./releases.ts";

const PROTO = join(import.meta.dirname, "../../proto");
/** Unlike buf's default rules, these allow a definition to move to another file. */
const CONFIG = JSON.stringify({ version: "v2", breaking: { use: ["PACKAGE"] } });
const EXIT_FINDINGS = 100;

/** Compatible changes that buf reports. They are listed here because buf can only ignore a rule for an entire file. */
const ACCEPTED = [
  // Each new type has the only field of the old one, with the same number.
  'RPC "NeededVolumes" on service "Dispatcher" changed response type from "tsswarm.v1.VolumeNames" to "tsswarm.v1.NeededVolumesResponse".',
  'RPC "RemoveNode" on service "Control" changed response type from "tsswarm.v1.RemoveResponse" to "tsswarm.v1.RemoveNodeResponse".',
  // The new type has every field of the old one, with the same numbers.
  'RPC "SetBackupSchedule" on service "Control" changed request type from "tsswarm.v1.BackupSchedule" to "tsswarm.v1.SetBackupScheduleRequest".',
  // The number is reserved. It only decided whether a removal raised an alert, and a removal now asks instead.
  'Previously present field "2" with name "hides_warning" on message "RefRequest" was deleted.',
];

function breakingChanges(dir: string, release: EarlierRelease): readonly string[] {
  const args = ["breaking", "--against", protoImageOf(release), "--config", CONFIG, "--error-format", "json"];
  const { error, status, stdout, stderr } = spawnSync(BUF, args, { cwd: dir, encoding: "utf8" });
  assert.ifError(error);
  assert.ok(status === 0 || (status === EXIT_FINDINGS && stdout !== ""), `buf failed: ${stderr}`);
  return stdout
    .split("\n")
    .filter(Boolean)
    .map((line) => (JSON.parse(line) as { message: string }).message)
    .filter((message) => !ACCEPTED.includes(message));
}

for (const release of RELEASES) {
  test(`the protobuf definitions are compatible with ${release.version}`, () => {
    assert.deepEqual(breakingChanges(PROTO, release), []);
  });

  test(`a renumbered field and a renamed RPC of ${release.version} are reported`, (t) => {
    const dir = mkdtempSync(join(tmpdir(), "tsswarm-proto-"));
    t.after(() => rmSync(dir, { recursive: true }));
    for (const name of globSync("*.proto", { cwd: PROTO })) {
      const changed = readFileSync(join(PROTO, name), "utf8")
        .replace(/(message RemoveResponse \{[^}]*string id =) 1;/, "$1 99;")
        .replace("rpc RemoveService(", "rpc DeleteService(");
      writeFileSync(join(dir, name), changed);
    }
    const found = breakingChanges(dir, release).join("\n");
    assert.match(found, /field "1" with name "id" on message "RemoveResponse" was deleted/);
    assert.match(found, /RPC "RemoveService" on service "Control" was deleted/);
  });
}
