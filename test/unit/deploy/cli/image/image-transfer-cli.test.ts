// Tests `tsswarm pull`, `push`, `save` and the prunes against a fake daemon: requests and Docker-compatible output.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { Image, ImageProgress, type PullImageRequest, type PushImageRequest } from "../../../../../proto/gen/local.ts";
import { RegistryLogin } from "../../../../../proto/gen/specs.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";
import { Terminal } from "../../../../support/cli/terminal.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-transfer-cli-"));
after(() => rmSync(dir, { recursive: true, force: true }));
const auth = Buffer.from("me:secret").toString("base64");
writeFileSync(join(dir, "config.json"), JSON.stringify({ auths: { "reg.example:5000": { auth } } }));
const env = { DOCKER_CONFIG: dir };

const steps: readonly ImageProgress[] = [
  { status: "1: Pulling from library/web" },
  { layer: "0123456789ab", status: "Downloading", doneBytes: 5, totalBytes: 10 },
  { layer: "0123456789ab", status: "Pull complete" },
  { status: "Status: Downloaded newer image for web:1" },
].map((step) => ImageProgress.create(step));

test("a pull sends the registry's credentials and shows progress", async () => {
  const asked: PullImageRequest[] = [];
  const local: CommandSetup["local"] = {
    pullImage: (request) => {
      asked.push(request);
      return Readable.from(steps);
    },
  };
  const pull = (...words: readonly string[]): Promise<CommandOutcome> => runCommand(["pull", ...words], { local, env });
  const lines = "1: Pulling from library/web\n0123456789ab: Pull complete\nStatus: Downloaded newer image for web:1\n";
  assert.equal((await pull("web")).out, `Using default tag: latest\n${lines}docker.io/library/web:latest\n`);
  assert.equal((await pull("-q", "--platform=linux/arm/v7", "reg.example:5000/web:1")).out, "reg.example:5000/web:1\n");
  assert.equal((await pull("-aq", "web")).out, "docker.io/library/web\n");
  const login = RegistryLogin.create({ registry: "reg.example:5000", username: "me", password: "secret" });
  assert.deepEqual(asked, [
    { reference: "web", login: undefined, allTags: false, platform: "" },
    { reference: "reg.example:5000/web:1", login, allTags: false, platform: "linux/arm/v7" },
    { reference: "web", login: undefined, allTags: true, platform: "" },
  ]);
  assert.match((await pull("-a", "web:1")).err, /^tag can't be used with --all-tags\/-a$/m);
  assert.match((await pull("Web")).err, /must be lowercase/);
  assert.match(
    (await pull("--platform", "a b", "web")).err,
    /invalid argument "a b" for "--platform" flag: .*os\[\/arch/,
  );
  const terminal = new Terminal({ columns: 80, rows: 24 });
  await runCommand(["pull", "web:1"], { local, env, stdout: terminal });
  assert.deepEqual(terminal.text, [...lines.trimEnd().split("\n"), "docker.io/library/web:1", ""]);
});

test("an unreadable configuration causes a warning, and the pull continues", async () => {
  const damaged = join(dir, "damaged");
  const local = { pullImage: () => Readable.from(steps) };
  const { err, out } = await runCommand(["pull", "-q", "web:1"], {
    local,
    env: { DOCKER_CONFIG: dir, DOCKER_AUTH_CONFIG: damaged },
  });
  assert.equal(out, "docker.io/library/web:1\n");
  assert.match(err, /^WARNING: continuing without credentials for docker\.io: cannot read DOCKER_AUTH_CONFIG/);
});

test("warns that signatures are not verified when that is requested", async () => {
  const local = { pullImage: () => Readable.from(steps) };
  const trusting = { ...env, DOCKER_CONTENT_TRUST: "1" };
  const words = ["pull", "-q", "web:1"];
  assert.match(
    (await runCommand(words, { local, env: trusting })).err,
    /^image signature verification is not supported/,
  );
  assert.equal((await runCommand([...words, "--disable-content-trust"], { local, env: trusting })).code, 0);
  assert.equal((await runCommand([...words, "--disable-content-trust=false"], { local, env })).code, 1);
});

test("pushes an image", async () => {
  const asked: PushImageRequest[] = [];
  const image = Image.create({ os: "linux", architecture: "arm64" });
  const local: CommandSetup["local"] = {
    inspectImage: () => Promise.resolve({ image }),
    pushImage: (request) => {
      asked.push(request);
      return Readable.from([ImageProgress.create({ status: "1: digest: sha256:1 size: 9" })]);
    },
  };
  const push = (...words: readonly string[]): Promise<CommandOutcome> => runCommand(["push", ...words], { local, env });
  assert.equal((await push("--platform", "linux/aarch64", "web:1")).out, "1: digest: sha256:1 size: 9\n");
  assert.equal((await push("-q", "web:1")).out, "docker.io/library/web:1\n");
  assert.equal((await push(`web@sha256:${"0".repeat(64)}`)).err, "cannot push a digest reference\n");
  assert.equal(asked.length, 2);
  assert.match(
    (await push("--platform", "linux/amd64", "web:1")).err,
    /web:1 is for linux\/arm64, not for linux\/amd64/,
  );
});

test("saves images atomically to a file, or to a pipe", async () => {
  const local: CommandSetup["local"] = {
    saveImages: ({ refs }) => Readable.from(refs.map((ref) => ({ chunk: Buffer.from(`${ref};`) }))),
  };
  const file = join(dir, "web.tar");
  assert.equal((await runCommand(["save", "a", "b"], { local })).out, "a;b;");
  assert.deepEqual(await runCommand(["save", "-o", file, "a"], { local }), { out: "", err: "", code: 0 });
  assert.equal(readFileSync(file, "utf8"), "a;");
  const broken: CommandSetup["local"] = {
    saveImages: async function* () {
      yield { chunk: Buffer.from("half") };
      throw await Promise.resolve(new SwarmError("NotFound", "No such image: b"));
    },
  };
  assert.equal((await runCommand(["save", "-o", file, "b"], { local: broken })).err, "No such image: b\n");
  assert.equal(readFileSync(file, "utf8"), "a;");
  assert.deepEqual(readdirSync(dir).sort(), ["config.json", "web.tar"]);
  const stdout = new Terminal({ columns: 80, rows: 24 });
  assert.match((await runCommand(["save", "a"], { local, stdout })).err, /cowardly refusing to save to a terminal/);
  assert.match((await runCommand(["save", "-o", dir, "a"], { local })).err, /is a directory/);
  assert.match((await runCommand(["save", "-o", join(dir, "no/x"), "a"], { local })).err, /no" does not exist/);
  assert.equal((await runCommand(["save", "-o", "/dev/null", "a"], { local })).code, 0);
});

test("prunes images after confirmation, with docker's filters", async () => {
  const asked: object[] = [];
  const local: CommandSetup["local"] = {
    pruneImages: (request) => {
      asked.push(request);
      return Promise.resolve({ untagged: ["web:1"], deleted: ["sha256:1"], reclaimedBytes: 1_234_567, kept: [] });
    },
  };
  const said = "Deleted Images:\nuntagged: web:1\ndeleted: sha256:1\n\nTotal reclaimed space: 1.235MB\n";
  assert.deepEqual(
    await runCommand(["image", "prune"], { local, input: "n\n" }).then(({ out }) => [out, asked.length]),
    ["", 0],
  );
  assert.equal((await runCommand(["image", "prune"], { local })).code, 0);
  assert.equal(asked.length, 0);
  assert.equal((await runCommand(["image", "prune"], { local, input: "y\n" })).out, said);
  const words = ["image", "prune", "-af", "--filter", "until=1h", "--filter", "label!=keep"];
  assert.equal((await runCommand(words, { local, now: 7_200_000 })).out, said);
  assert.deepEqual(asked, [
    { all: false, filters: [], untilMs: 0 },
    { all: true, filters: [{ key: "label!", values: ["keep"] }], untilMs: 3_600_000 },
  ]);
});
