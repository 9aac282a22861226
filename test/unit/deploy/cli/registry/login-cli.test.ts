// Tests `tsswarm login` and `logout` with typed, piped, stored and rejected credentials.

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { after, beforeEach, test } from "node:test";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { RegistryCredential } from "../../../../../proto/gen/objects.ts";
import type { RegistryLogin } from "../../../../../proto/gen/specs.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-login-"));
const file = join(dir, "config.json");
after(() => rmSync(dir, { recursive: true, force: true }));
beforeEach(() => rmSync(file, { force: true }));

const tried: string[] = [];
const local: CommandSetup["local"] = {
  checkLogin: ({ login }) => {
    const { identityToken, password, registry, username } = login as RegistryLogin;
    tried.push(`${username}:${password}${identityToken}@${registry}`);
    if (password === "wrong")
      return Promise.reject(new SwarmError("Unauthenticated", "incorrect username or password"));
    return Promise.resolve({ identityToken: password === "give" ? "token" : "" });
  },
};

const run = (words: readonly string[], stage: CommandSetup = {}): Promise<CommandOutcome> =>
  runCommand(words, { local, env: { DOCKER_CONFIG: dir }, ...stage });

/** A terminal that types one of these lines at each prompt. */
function typing(...lines: readonly string[]): NonNullable<CommandSetup["stdin"]> & { readonly modes: boolean[] } {
  const modes: boolean[] = [];
  const stdin = Object.assign(new PassThrough(), { isTTY: true, modes, setRawMode: (raw: boolean) => modes.push(raw) });
  stdin.write(lines.join(""));
  return stdin;
}

test("stores a piped password for the registry, and warns where it is stored", async () => {
  const { code, err, out } = await run(["login", "-u", "me", "--password-stdin", "https://Reg.example:5000/v2/"], {
    input: "pass word\r\n",
  });
  assert.deepEqual([out, code], ["Login Succeeded\n", 0]);
  assert.match(err, new RegExp(`WARNING! Your credentials are stored unencrypted in '${file}'`));
  assert.equal(tried.at(-1), "me:pass word@reg.example:5000");
  const kept = JSON.parse(readFileSync(file, "utf8")) as { auths: Record<string, { auth: string }> };
  assert.equal(Buffer.from(kept.auths["reg.example:5000"]?.auth ?? "", "base64").toString(), "me:pass word");
  assert.deepEqual(await run(["logout", "reg.example:5000"]), {
    out: "Removing login credentials for reg.example:5000\n",
    err: "",
    code: 0,
  });
  assert.equal(readFileSync(file, "utf8"), '{\n\t"auths": {}\n}');
});

test("prompts for username and password, with the password hidden and editable", async () => {
  const stdin = typing("me\n", "secrex\u007ft\r");
  const { err, out } = await run(["login"], { stdin });
  assert.match(out, /^Log in with your Docker ID .*\nUsername: Password: \nLogin Succeeded\n$/);
  assert.doesNotMatch(out + err, /secre/);
  assert.equal(tried.at(-1), "me:secret@docker.io");
  assert.deepEqual(stdin.modes, [true, false]);
  assert.match((await run(["login", "-u", "me"], { stdin: typing("\u0003") })).err, /interrupted/);
  assert.match((await run(["login", "-u", "me", "r.example"], { stdin: typing("\n") })).err, /password is required/);
});

test("tries stored credentials first, and prompts if they are rejected", async () => {
  const auths = (password: string): string =>
    JSON.stringify({
      auths: { "https://index.docker.io/v1/": { auth: Buffer.from(`me:${password}`).toString("base64") } },
    });
  writeFileSync(file, auths("good"));
  const again = await run(["login"]);
  assert.equal(again.out, "Login Succeeded\n");
  assert.match(again.err, /^Authenticating with existing credentials\.\.\. \[Username: me\]\n/);
  writeFileSync(file, auths("wrong"));
  const { err, out } = await run(["login"], { stdin: typing("\n", "new\r") });
  assert.match(err, /Login did not succeed, error: incorrect username or password/);
  assert.match(out, /Username \(me\): Password: \nLogin Succeeded/);
  assert.equal(tried.at(-1), "me:new@docker.io");
});

test("stores a token from the registry instead of the password", async () => {
  const { err } = await run(["login", "-u", "me", "-p", "give", "acr.example"]);
  assert.equal(err, "WARNING! Using --password via the CLI is insecure. Use --password-stdin.\n");
  assert.match(readFileSync(file, "utf8"), /"identitytoken": "token"/);
  assert.doesNotMatch(readFileSync(file, "utf8"), new RegExp(Buffer.from("me:give").toString("base64").slice(0, 8)));
  assert.equal((await run(["login", "acr.example"])).out, "Login Succeeded\n");
  assert.equal(tried.at(-1), "me:token@acr.example");
});

test("stores nothing after a rejected login", async () => {
  const cases: readonly (readonly [RegExp, ...string[]])[] = [
    [/^.*\nincorrect username or password\n$/, "-u", "me", "-p", "wrong"],
    [/mutually exclusive/, "-u", "me", "-p", "x", "--password-stdin"],
    [/Must provide --username with --password-stdin/, "--password-stdin"],
    [/username is empty/, "-u", ""],
    [/password is empty/, "-u", "me", "--password-stdin"],
    [/cannot perform an interactive login from a non TTY device/, "-u", "me"],
  ];
  for (const [why, ...words] of cases) {
    const { code, err } = await run(["login", ...words], { input: "\n" });
    assert.match(err, why);
    assert.equal(code, 1);
  }
  assert.ok(!existsSync(file));
});

test("--cluster sends the accepted credentials to the managers, and logout removes them", async () => {
  const kept = new Map<string, RegistryLogin>();
  const control: CommandSetup["control"] = {
    setRegistryLogin: ({ login }) => {
      assert.ok(login !== undefined);
      kept.set(login.registry, login);
      return Promise.resolve(RegistryCredential.create());
    },
    removeRegistryLogin: ({ ref }) =>
      kept.delete(ref)
        ? Promise.resolve({ id: "r1" })
        : Promise.reject(new SwarmError("NotFound", `registry login ${ref} not found`)),
  };
  const refused = await run(["login", "--cluster", "-u", "me", "-p", "wrong", "r.example"], { control });
  assert.deepEqual([refused.code, kept.size], [1, 0]);
  assert.equal((await run(["login", "--cluster", "-u", "me", "-p", "give", "r.example"], { control })).code, 0);
  const { identityToken, password } = kept.get("r.example") ?? {};
  assert.deepEqual([identityToken, password], ["token", ""], "nodes get the token in place of the password");
  const away = await run(["logout", "--cluster", "r.example"], { control });
  assert.deepEqual([away.code, away.err, kept.size], [0, "", 0]);
  const again = await run(["logout", "--cluster", "r.example"], { control });
  assert.deepEqual([again.code, again.err], [0, "The cluster has no credentials for r.example\n"]);
});

test("--cluster warns about credentials that expire", async () => {
  const control: CommandSetup["control"] = { setRegistryLogin: () => Promise.resolve(RegistryCredential.create()) };
  const logIn = (registry: string) => run(["login", "--cluster", "-u", "AWS", "-p", "good", registry], { control });
  assert.match((await logIn("1.dkr.ecr.eu-west-1.amazonaws.com")).err, /expire after 12 hours.*credential helper/);
  assert.doesNotMatch((await logIn("r.example")).err, /expire/);
});

test("does not store credentials locally if no manager accepts them", async () => {
  const control: CommandSetup["control"] = {
    setRegistryLogin: () => Promise.reject(new SwarmError("FailedPrecondition", "this node is not a swarm manager")),
  };
  const { code, err } = await run(["login", "--cluster", "-u", "me", "-p", "good", "r.example"], { control });
  assert.match(err, /this node is not a swarm manager/);
  assert.deepEqual([code, existsSync(file)], [1, false]);
});

test("lists the cluster's credentials by registry and username", async () => {
  const spec = { registry: "r.example", username: "me", password: "", identityToken: "", registryToken: "" };
  const meta = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
  const control: CommandSetup["control"] = {
    listRegistryLogins: async function* () {
      await Promise.resolve();
      yield { credentials: [{ id: "r1", meta, spec, serviceId: "", deploymentId: "", state: 0 }] };
    },
  };
  assert.equal(
    (await run(["login", "--list"], { control, now: 7_200_000 })).out,
    "REGISTRY    USERNAME   UPDATED\nr.example   me         2 hours ago\n",
  );
});
