// Tests reading and writing Docker's config.json, and credential helpers that respond, fail, hang or print endlessly.

import assert from "node:assert/strict";
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { inspect } from "node:util";
import {
  type CredentialContext,
  removeCredentials,
  storeCredentials,
  readCredentials,
} from "../../../../../deploy/docker/credentials/credentials.ts";
import { registryOf } from "../../../../../deploy/docker/credentials/registry-name.ts";
import { RegistryLogin } from "../../../../../proto/gen/specs.ts";

const top = mkdtempSync(join(tmpdir(), "tsswarm-credentials-"));
after(() => rmSync(top, { recursive: true, force: true }));

let count = 0;
/** Creates a separate home directory with this configuration. */
function home(
  config?: string | object,
  env: Record<string, string> = {},
): CredentialContext & { readonly file: string } {
  const dir = join(top, String(++count));
  mkdirSync(join(dir, ".docker"), { recursive: true });
  const file = join(dir, ".docker/config.json");
  if (config !== undefined) writeFileSync(file, typeof config === "string" ? config : JSON.stringify(config));
  const PATH = `${top}/bin:${process.env["PATH"] ?? ""}`;
  return { file, env: { HOME: dir, PATH, ...env }, signal: new AbortController().signal, helperMs: 5_000 };
}

function helper(name: string, script: string): void {
  mkdirSync(`${top}/bin`, { recursive: true });
  writeFileSync(`${top}/bin/docker-credential-${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

const auth = (user: string, password: string): string => Buffer.from(`${user}:${password}`).toString("base64");
const login = (fields: Partial<RegistryLogin>): RegistryLogin => RegistryLogin.create(fields);

test("a registry's host, URL and legacy name are equivalent", () => {
  const names = ["", "docker.io", "https://index.docker.io/v1/", "index.docker.io", "registry-1.docker.io"];
  assert.deepEqual(new Set(names.map(registryOf)), new Set(["docker.io"]));
  for (const name of [
    "Reg.example:5000",
    "https://reg.example:5000",
    "http://reg.example:5000/v2/",
    "reg.example:5000/team",
  ])
    assert.equal(registryOf(name), "reg.example:5000");
});

test("reads credentials as saved by editors, old versions and other systems", async () => {
  const config = {
    auths: {
      "https://index.docker.io/v1/": { auth: auth("hub", "p:w") },
      "https://old.example/v1/": { auth: auth("old", "x") },
      "plain.example": { username: "plain", password: "y" },
      "token.example": { auth: auth("me", ""), identitytoken: "t" },
      "empty.example": {},
      "bad.example": { auth: "!!!" },
    },
  };
  const windows = home(`\uFEFF${JSON.stringify(config, null, 2).replaceAll("\n", "\r\n")}`);
  const get = (registry: string): Promise<RegistryLogin | undefined> => readCredentials(registry, windows);
  assert.deepEqual(await get("docker.io"), login({ registry: "docker.io", username: "hub", password: "p:w" }));
  assert.deepEqual(await get("old.example"), login({ registry: "old.example", username: "old", password: "x" }));
  assert.deepEqual(await get("plain.example"), login({ registry: "plain.example", username: "plain", password: "y" }));
  assert.equal((await get("token.example"))?.identityToken, "t");
  const capital = { registry: "Old.Example", username: "old", password: "x" };
  assert.deepEqual(await get("Old.Example"), login(capital), "names of hosts are the same in capitals");
  assert.equal(await get("empty.example"), undefined);
  assert.equal(await get("other.example"), undefined);
  await assert.rejects(get("bad.example"), /invalid "auth" for bad\.example: expected USER:PASSWORD in base64/);
  assert.equal(await readCredentials("docker.io", home()), undefined);
  await assert.rejects(readCredentials("docker.io", home("{")), /cannot read \S+config\.json/);
  await assert.rejects(readCredentials("docker.io", home({ auths: [] })), /"auths" in Docker's config\.json is not/);
});

test("an error about an unreadable configuration does not quote its content", async () => {
  const secret = auth("me", "secret");
  const isQuiet = (error: Error): boolean =>
    /cannot read /.test(error.message) && !inspect(error).includes(secret.slice(0, 6));
  // Users sometimes set the variable to just the value of "auth".
  await assert.rejects(readCredentials("reg.example", home(undefined, { DOCKER_AUTH_CONFIG: secret })), isQuiet);
  await assert.rejects(readCredentials("reg.example", home(secret)), isQuiet);
  const lines = home('{\n"auths": {}\n"x": 1 }');
  await assert.rejects(
    readCredentials("reg.example", lines),
    /cannot read \S+config\.json: invalid JSON \(line 3 column 1\)/,
  );
});

test("the environment comes first, then exactly one store", async () => {
  const inline = JSON.stringify({ auths: { "env.example": { auth: auth("env", "1") } } });
  const config = { auths: { "env.example": { auth: auth("file", "2") }, "reg.example": { auth: auth("file", "2") } } };
  const surroundings = home(config, { DOCKER_AUTH_CONFIG: inline });
  assert.equal((await readCredentials("env.example", surroundings))?.username, "env");
  assert.equal((await readCredentials("reg.example", surroundings))?.username, "file");
  helper("none", 'cat > /dev/null; echo "credentials not found in native keychain"; exit 1');
  assert.equal(await readCredentials("reg.example", home({ ...config, credsStore: "none" })), undefined);
  const elsewhere = home(undefined, { DOCKER_CONFIG: join(surroundings.file, "..") });
  assert.equal((await readCredentials("reg.example", elsewhere))?.username, "file");
});

test("writing credentials keeps other content, uses owner-only permissions, and follows a symlink", async () => {
  const surroundings = home({
    detachKeys: "ctrl-e",
    auths: { "https://reg.example/v1/": { auth: auth("a", "b") } },
    x: [1],
  });
  const real = join(surroundings.file, "../real.json");
  writeFileSync(real, readFileSync(surroundings.file), { mode: 0o644 });
  rmSync(surroundings.file);
  symlinkSync("real.json", surroundings.file);
  const kept = await storeCredentials(
    login({ registry: "reg.example", username: "me", password: "ü:1" }),
    surroundings,
  );
  assert.deepEqual(kept, { kind: "file", path: surroundings.file });
  assert.ok(lstatSync(surroundings.file).isSymbolicLink());
  assert.equal(statSync(real).mode & 0o777, 0o600);
  assert.equal(
    readFileSync(real, "utf8"),
    `{\n\t"detachKeys": "ctrl-e",\n\t"auths": {\n\t\t"reg.example": {\n\t\t\t"auth": "${auth("me", "ü:1")}"\n\t\t}\n\t},\n\t"x": [\n\t\t1\n\t]\n}`,
  );
  assert.equal((await readCredentials("reg.example", surroundings))?.password, "ü:1");
  await removeCredentials("reg.example", surroundings);
  assert.equal(await readCredentials("reg.example", surroundings), undefined);
  assert.deepEqual(readdirSync(join(surroundings.file, "..")).sort(), ["config.json", "real.json"]);
});

test("handles a dangling symlink, a missing directory and a corrupt file", async () => {
  const dangling = home();
  symlinkSync("../shared/docker.json", dangling.file);
  await storeCredentials(login({ registry: "docker.io", username: "me", password: "1" }), dangling);
  assert.match(
    readFileSync(join(dangling.file, "../../shared/docker.json"), "utf8"),
    /https:\/\/index\.docker\.io\/v1\//,
  );
  const fresh = home();
  rmSync(join(fresh.file, ".."), { recursive: true });
  await storeCredentials(login({ registry: "docker.io", identityToken: "t" }), fresh);
  assert.deepEqual(await readCredentials("docker.io", fresh), login({ registry: "docker.io", identityToken: "t" }));
  const damaged = home("{ no");
  await assert.rejects(storeCredentials(login({ registry: "docker.io" }), damaged), /cannot read /);
  assert.equal(readFileSync(damaged.file, "utf8"), "{ no");
});

test("a helper stores, returns and erases credentials", async () => {
  helper(
    "box",
    `f="$HOME/box"; case $1 in get) read -r key || :; test -f "$f" || { echo "credentials not found in native keychain"; exit 1; }; echo "$key" >> "$HOME/asked"; cat "$f";; store) cat > "$f";; erase) cat > /dev/null; rm "$f";; esac`,
  );
  const surroundings = home({ credHelpers: { "docker.io": "box" }, credsStore: "other" });
  const given = login({ registry: "docker.io", username: "me", password: "secret" });
  assert.equal(await readCredentials("docker.io", surroundings), undefined);
  assert.deepEqual(await storeCredentials(given, surroundings), { kind: "helper", name: "box" });
  assert.deepEqual(await readCredentials("docker.io", surroundings), given);
  assert.equal(readFileSync(join(surroundings.file, "../../asked"), "utf8"), "https://index.docker.io/v1/\n");
  assert.doesNotMatch(readFileSync(surroundings.file, "utf8"), /secret|auth"/);
  const token = login({ registry: "docker.io", identityToken: "t" });
  await storeCredentials({ ...token, username: "me" }, surroundings);
  assert.deepEqual(await readCredentials("docker.io", surroundings), token);
  await removeCredentials("docker.io", surroundings);
  assert.equal(await readCredentials("docker.io", surroundings), undefined);
});

test("reports a helper that is missing, fails, hangs or never finishes", async () => {
  const from = (name: string, helperMs = 60_000): Promise<unknown> =>
    readCredentials("reg.example", { ...home({ credsStore: name }), helperMs });
  helper("refuses", "echo locked; exit 3");
  helper("hangs", "exec sleep 60");
  helper("floods", "yes 2> /dev/null");
  helper("garbles", "echo '{\"Secret\": hidden'");
  helper("lingers", 'echo \'{"Username":"me","Secret":"hidden"}\'; exec sleep 60');
  await assert.rejects(
    from("missing"),
    /exec: "docker-credential-missing": executable file not found in \$PATH, out: ``/,
  );
  writeFileSync(`${top}/bin/docker-credential-plain`, "", { mode: 0o644 });
  await assert.rejects(from("plain"), /exec: "docker-credential-plain": executable file not found in \$PATH/);
  await assert.rejects(from("refuses"), /error getting credentials - err: exit status 3, out: `locked`/);
  await assert.rejects(from("hangs", 500), /timed out after 0\.5 s/);
  await assert.rejects(from("floods"), /larger than 1048576 bytes/);
  await assert.rejects(
    from("garbles"),
    (error: Error) => /did not return a JSON object/.test(error.message) && !/hidden/.test(error.message),
  );
  await assert.rejects(
    from("lingers", 500),
    (error: Error) => /timed out after/.test(error.message) && !/hidden/.test(error.message),
  );
  await assert.rejects(from("../x"), /invalid credential helper name/);
});
