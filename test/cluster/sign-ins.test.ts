// Uses the contexts of single sign-on on a follower's cluster port. The tests stand in for the provider.

import assert from "node:assert/strict";
import { test } from "node:test";
import { contextFileOf, newKeyPair } from "../../deploy/client/operations/user/credential.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { SignInRequest } from "../../proto/gen/sso.ts";
import { openTestLab } from "./support/test-lab.ts";
import { bound } from "./support/timeouts.ts";

const lab = await openTestLab({ name: "signins", managers: 2, workers: 0 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const SET = "sso set --issuer https://127.0.0.1:1 --client-id swarm";
await run(SET);
await run(`user create --role deployer --stack shop --endpoint ${lab.address("m2")} --sso group=devs devs`);

/** Returns a function that runs the CLI with the new context. */
async function login(name: string) {
  const ids = await run("events --since 1h --until now --filter type=sso --filter event=create --format {{.Actor.ID}}");
  const identity = { subject: name, email: `${name}@example.com`, groups: ["devs"] };
  const request = SignInRequest.create({ providerId: ids.trim().split("\n").at(-1) ?? "", identity });
  const { id } = await lab.control.signIn(request, { signal: bound() });
  const { privateKey, publicKey } = newKeyPair();
  const file = contextFileOf(await lab.control.certifySignIn({ id, publicKey }, { signal: bound() }), privateKey);
  const env = { TSSWARM_CONTEXT_DATA: JSON.stringify({ ...file, loginUrl: "https://swarm.test" }) };
  const program = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`];
  return (line: string) => lab.on("m1", [...program, ...line.split(" ")], { env });
}

test("a context has its user's permissions, and events and the audit log name the person", async () => {
  const kim = await login("kim");
  const created = await kim("network create -d overlay --label com.docker.stack.namespace=shop shop_net");
  assert.equal(created.code, 0, created.stderr);
  assert.match((await kim("sso rm")).stderr, /requires the admin role/);
  for (const name of ["devs", "kim@example.com"]) {
    const events = await run(`events --since 1h --until now --filter by=${name}`);
    assert.match(events, /network create .*kim@example.com as devs \(user\)/);
    assert.match(await run(`audit --filter user=${name}`), /m2 +kim@example.com as devs .*denied +SetSso/);
  }
});

test("blocking one member leaves the others' contexts, which also outlast a rotation of the root CA", async () => {
  const [ann, bob] = [await login("ann"), await login("bob")];
  await run("user create --role viewer --sso email=bob@example.com bob");
  assert.match((await bob("node ls")).stderr, /changed or suspended your access/);
  await run("user update --suspend bob");
  assert.match((await bob("node ls")).stderr, /your sign-in has ended/);
  await run("swarm update --autolock");
  await run("swarm ca --rotate");
  assert.equal((await ann("user inspect self -f {{.SignedInAs}}")).stdout.trim(), "ann@example.com");
  await run("swarm ca --rotate-user-ca");
  assert.match((await ann("node ls")).stderr, /run "tsswarm context login" again/);
});

test("an expiry ends a stream, and the next command says how to log in", async () => {
  await run(`${SET} --lifetime 8s`);
  const kim = await login("kim");
  const { code, stdout } = await kim("events --since 1h");
  assert.notEqual(code, 0);
  assert.match(stdout, /node create/);
  assert.match((await kim("node ls")).stderr, /run "tsswarm context login https:\/\/swarm.test" again/);
});
