// Follows --device and --gpus from the CLI's flags through Docker's JSON to the edits of CDI specifications.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { requestedEdits } from "../../../../agent/container/cdi/requests.ts";
import { parseYaml } from "../../../../agent/container/cdi/yaml.ts";
import { type DeviceFlags, deviceFields } from "../../../../deploy/cli/container/flags/devices.ts";
import { deviceRequestsJson, readDeviceRequests } from "../../../../deploy/docker/json/container/device-requests.ts";
import { Fields } from "../../../../deploy/docker/json/fields.ts";
import { parseNodeResources } from "../../../../proto/model/service/generic-resource.ts";

const base = mkdtempSync(join(tmpdir(), "tsswarm-cdi-"));
after(() => rmSync(base, { recursive: true }));

/** Each device sets only the variable D, to its name and the tag. */
function spec(kind: string, names: readonly string[], tag = ""): string {
  const devices = names.map((name) => ({ name, containerEdits: { env: [`D=${name}${tag}`] } }));
  return JSON.stringify({ cdiVersion: "0.6.0", kind, devices });
}

/** Returns the variables of the selected devices. Files are in the directories etc and run. */
async function selected(files: Readonly<Record<string, string>>, flags: DeviceFlags): Promise<string> {
  const root = mkdtempSync(join(base, "host-"));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
  const requests = readDeviceRequests(Fields.of(deviceFields(flags)));
  const edits = await requestedEdits(requests, [join(root, "etc"), join(root, "run")]);
  return edits.flatMap(({ env }) => env).join(" ");
}

test("--gpus selects all, a count or IDs of the vendor's kind", async () => {
  const amd = { "etc/amd.json": spec("amd.com/gpu", ["0"], "-amd") };
  const both = { ...amd, "etc/nvidia.json": spec("nvidia.com/gpu", ["0", "1", "GPU-a", "all"]) };
  const gpus = (text: string, files: Readonly<Record<string, string>> = both) => selected(files, { gpus: [text] });
  assert.equal(await gpus("all"), "D=all");
  assert.equal(await gpus("2"), "D=0 D=1");
  assert.equal(await gpus('"device=1,GPU-a",capabilities=compute'), "D=1 D=GPU-a");
  assert.equal(await gpus("driver=amd"), "D=0-amd");
  assert.equal(await gpus("1", amd), "D=0-amd");
  await assert.rejects(gpus("3"), /unresolvable CDI devices nvidia.com\/gpu=2;/);
  await assert.rejects(gpus("count=1,device=0"), /cannot set both Count and DeviceIDs/);
  await assert.rejects(gpus("all", {}), /could not select device driver "" with capabilities: \[\[gpu\]\]; .*CDI/);
  await assert.rejects(gpus("some"), /invalid count \(some\)/);
});

test("device requests read back as Docker returns them", () => {
  const fields = deviceFields({ device: ["a.com/b=c", "/dev/a:r"], gpus: ["all"] });
  assert.deepEqual(deviceRequestsJson(readDeviceRequests(Fields.of(fields))), [
    { Driver: "", Count: -1, DeviceIDs: null, Capabilities: [["gpu"]], Options: null },
    { Driver: "cdi", Count: 0, DeviceIDs: ["a.com/b=c"], Capabilities: null, Options: null },
  ]);
});

test("a later directory overrides an earlier one, and a name defined twice in one is unusable", async () => {
  const device = ["a.com/b=c"];
  const twice = { "etc/1.json": spec("a.com/b", ["c"]), "etc/2.yaml": spec("a.com/b", ["c"]) };
  await assert.rejects(selected(twice, { device }), /a.com\/b=c is defined in both .*1.json and .*2.yaml/);
  assert.equal(await selected({ ...twice, "run/1.json": spec("a.com/b", ["c"], "-run") }, { device }), "D=c-run");
});

test("an invalid file does not affect other devices, and is named when a device is missing", async () => {
  const files = {
    "etc/a.json": spec("a.com/b", ["c"]),
    "etc/bad.yaml": "a: [",
    "etc/big.json": " ".repeat(2 ** 20 + 1),
  };
  assert.equal(await selected(files, { device: ["a.com/b=c"] }), "D=c");
  await assert.rejects(
    selected(files, { device: ["a.com/b=d"] }),
    /unresolvable CDI devices a.com\/b=d; .*bad.yaml: .*big.json: .*at most 1 MiB/,
  );
});

test("an edit that cannot be applied is an error instead of being skipped", async () => {
  for (const [edits, message] of [
    ["hooks: [{hookName: poststop, path: /bin/true}]", /hook "poststop" is not supported/],
    ["intelRdt: {closID: a}", /intelRdt is not supported/],
    ["hooks: [{hookName: createContainer, path: true.sh}]", /must be an absolute path/],
    ["deviceNodes: [{path: /dev/a, major: -1}]", /major must be a whole number/],
  ] as const) {
    const file = `{cdiVersion: 0.7.0, kind: a.com/b, devices: [{name: c, containerEdits: {${edits}}}]}`;
    await assert.rejects(selected({ "etc/a.yaml": file }, { device: ["a.com/b=c"] }), message);
  }
});

test("a node declares a CDI device only once, even under two kinds", () => {
  assert.deepEqual(parseNodeResources(["gpu=a.com/b=0,gpu=a.com/b=1"]), [
    { kind: "gpu", count: 0, names: ["a.com/b=0", "a.com/b=1"] },
  ]);
  assert.throws(() => parseNodeResources(["gpu=a.com/b=0", "card=a.com/b=0"]), /a.com\/b=0 is declared twice/);
});

test("a YAML number with a leading zero is octal, as in Go", () => {
  assert.deepEqual(parseYaml("[0666, 0o666, 438, 0, '0666']"), [0o666, 0o666, 0o666, 0, "0666"]);
});
