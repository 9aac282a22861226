// Tests on complete managers which user an identity acts as, and what ends its sign-in.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { LimitedEvents } from "../../../../../deploy/daemon/access/view/events.ts";
import { SIGN_INS_MAX, SIGN_INS_PER_PERSON_MAX } from "../../../../../manager/lifecycle/users/sign-ins.ts";
import { Manager } from "../../../../../manager/app/manager.ts";
import { sha256Hex } from "../../../../../proto/base/sha256.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { SetSsoRequest, SsoIdentity } from "../../../../../proto/gen/sso.ts";
import { UpdateUserRequest, UserRole, UserSpec } from "../../../../../proto/gen/users.ts";
import { credentialOf } from "../../../../../proto/model/users/certificate.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import type { CallContext } from "../../../../../proto/rpc/caller.ts";
import { LOCAL, ManagerGroup, never } from "../../../../support/manager/manager-group.ts";
import { newUserKey } from "../../../../support/manager/users.ts";

const SECRET = "the-client-secret";
const PROVIDER = SetSsoRequest.create({
  spec: { issuer: "https://id.example", clientId: "swarm", lifetimeMs: 60_000 },
  clientSecret: SECRET,
});
const KIM = SsoIdentity.create({ subject: "1", email: "Kim@Example.com", groups: ["staff"] });
const ENDED = { code: "Unauthenticated", message: /context login/ };

/** Calls go to the last manager, which forwards them if there are several. */
async function open(t: TestContext, count = 1) {
  const group = await ManagerGroup.of(count, { seed: 1 });
  t.after(() => group.close());
  const manager = group.managerOf(`m${count}`);
  const { control, users } = manager;
  const create = (name: string, matcher: string, role: UserRole = UserRole.VIEWER) =>
    group.settle(
      control.createUser({ spec: UserSpec.create({ name, role, sso: [matcher] }), credential: undefined }, LOCAL),
    );
  await group.settle(control.setSso(PROVIDER, LOCAL));
  await create("staff", "group=staff");
  await group.settle(manager.hasMajority(never));
  const providerId = users.ssoProvider()?.id ?? "";
  return {
    group,
    manager,
    control,
    create,
    signIn: (claims: Partial<SsoIdentity> = {}, renewId = "", context = LOCAL) =>
      group.settle(control.signIn({ providerId, identity: { ...KIM, ...claims }, renewId }, context)),
    use: (id: string) => group.settle(users.authenticate(id, never)),
    update: async (ref: string, { sso, ...change }: Partial<UpdateUserRequest & Pick<UserSpec, "sso">>) => {
      const { meta, spec } = normalizeUser(await group.settle(control.getUser({ ref }, LOCAL)));
      const request = {
        ...UpdateUserRequest.create(),
        ref,
        version: meta.version,
        spec: { ...spec, sso: sso ?? spec.sso },
      };
      return group.settle(control.updateUser({ ...request, ...change }, LOCAL));
    },
    certify: async (id: string, publicKey = newUserKey().publicKey) => {
      const { certPem } = await group.settle(control.certifySignIn({ id, publicKey }, LOCAL));
      return { name: new X509Certificate(certPem).subject.slice("CN=".length), keyHash: sha256Hex(publicKey) };
    },
  };
}

function as({ id, name }: { readonly id: string; readonly name: string }): CallContext {
  return { ...LOCAL, caller: { kind: "user", name, keyHash: id, addr: "dashboard" } };
}

test("an address wins over groups, and among groups the highest active role and then the first name", async (t) => {
  const { create, signIn, update } = await open(t);
  const nameOf = async (...groups: string[]) => (await signIn({ groups })).name;
  await create("all", "group=all");
  await create("wheel", "group=/Site Ops", UserRole.ADMIN);
  assert.equal(await nameOf("staff", "all"), "kim@example.com as all");
  assert.equal(await nameOf("all", "/Site Ops"), "kim@example.com as wheel");
  await create("kim", "email=KIM@example.com");
  assert.equal(await nameOf("/Site Ops"), "kim@example.com as kim");
  await update("kim", { suspended: true });
  await assert.rejects(nameOf("/Site Ops"), { code: "PermissionDenied", message: /user kim is suspended/ });
  await update("wheel", { suspended: true });
  assert.match((await signIn({ email: "", groups: ["/Site Ops", "staff"] })).name, / as staff$/);
});

test("similar addresses, other spellings of a group and usernames match nobody", async (t) => {
  const { create, signIn } = await open(t);
  await create("kim", "email=kim@example.com");
  const username = "kim@example.com";
  for (const email of ["", "\u212Aim@example.com", "kim@example.com\n", "kim+a@example.com", "kim@example.com.test"])
    await assert.rejects(signIn({ email, username, groups: ["Staff", username] }), { code: "PermissionDenied" });
  const { name } = await signIn({ email: "", username: `${username} as root\n` });
  assert.match(name, /^kim@example\.com_as_root_#\w{12} as staff$/);
});

const ENDINGS: Readonly<Record<string, (cluster: Awaited<ReturnType<typeof open>>) => Promise<unknown>>> = {
  "suspending the user": ({ update }) => update("staff", { suspended: true }),
  "removing the matcher": ({ update }) => update("staff", { sso: [] }),
  "a user for the address": ({ create }) => create("kim", "email=kim@example.com"),
  "recreating the user": async ({ control, create, group }) => {
    await create("other", "group=other");
    await group.settle(control.removeUser({ ref: "staff" }, LOCAL));
    await create("staff", "group=staff");
  },
  "changing the provider": ({ control, group }) =>
    group.settle(control.setSso({ ...PROVIDER, clientSecret: "new" }, LOCAL)),
  "removing the provider": ({ control, group }) => group.settle(control.setSso(SetSsoRequest.create(), LOCAL)),
  "replacing the user CA": ({ control, group }) => group.settle(control.rotateUserCa({}, LOCAL)),
  "the lifetime": ({ group }) => group.clock.advance(60_000),
};

for (const [what, end] of Object.entries(ENDINGS))
  test(`${what} ends a sign-in and its context, and prevents their renewal`, async (t) => {
    const cluster = await open(t);
    const { id } = await cluster.signIn();
    const ids = [id, credentialOf(await cluster.certify(id))];
    for (const each of ids) await cluster.use(each);
    await end(cluster);
    await assert.rejects(cluster.signIn({}, id), { code: "Unauthenticated" });
    await assert.rejects(cluster.certify(id), ENDED);
    for (const each of ids) await assert.rejects(cluster.use(each), ENDED);
  });

test("undoing a change revives none of the sign-ins that it ended", async (t) => {
  const { control, create, group, signIn, update, use } = await open(t);
  const spec = UserSpec.create({ name: "staff", role: UserRole.VIEWER, sso: ["group=staff"] });
  for (const [end, undo] of [
    [() => update("staff", { suspended: true }), () => update("staff", { suspended: false })],
    [() => update("staff", { sso: [] }), () => update("staff", { spec })],
    [() => create("kim", "email=kim@example.com"), () => group.settle(control.removeUser({ ref: "kim" }, LOCAL))],
  ] as const) {
    const ids: string[] = [];
    for (let n = 0; n < 60; n += 1) ids.push((await signIn({ subject: `${n}` })).id);
    await end();
    await undo();
    for (const id of ids) await assert.rejects(use(id), ENDED);
  }
});

test("a full cluster still renews sign-ins, and suspending their user makes room", async (t) => {
  const { create, signIn, update } = await open(t);
  await create("ops", "group=ops");
  const { id } = await signIn();
  for (let n = 1; n < SIGN_INS_MAX; n += 1) await signIn({ subject: `other${n}` });
  const late = { subject: "late", groups: ["ops"] };
  await assert.rejects(signIn(late), { code: "ResourceExhausted" });
  await signIn({}, id);
  await update("staff", { suspended: true });
  await signIn(late);
});

test("a sign-in survives an update that changes nothing, the same settings and a new leader", async (t) => {
  const { control, group, signIn, update } = await open(t, 3);
  const session = await signIn();
  await update("staff", {});
  await group.settle(control.setSso(PROVIDER, LOCAL));
  group.kill(group.machine("m1"));
  await group.clock.advance(15_000);
  assert.equal((await group.settle(control.getCurrentUser({}, as(session)))).person, "kim@example.com");
  await assert.rejects(group.settle(control.getSso({}, as(session))), { code: "PermissionDenied" });
});

test("only the provider extends a sign-in, which extends no context, and losing the group ends it", async (t) => {
  const { certify, create, group, signIn, use } = await open(t);
  await create("ops", "group=ops", UserRole.ADMIN);
  const ops = { groups: ["ops", "staff"] };
  const session = await signIn(ops);
  await group.clock.advance(40_000);
  const context = credentialOf(await certify(session.id));
  await assert.rejects(signIn(ops, session.id, as(session)), /only a manager signs users in/);
  await signIn(ops, session.id);
  await group.clock.advance(30_000);
  await use(session.id);
  await assert.rejects(use(context), ENDED);
  await assert.rejects(signIn({}, session.id), { code: "Unauthenticated", message: /access of kim.* has changed/ });
  await assert.rejects(use(session.id), ENDED);
});

test("a context needs both the approved key and the certificate that was issued for it", async (t) => {
  const { certify, control, group, signIn, use } = await open(t);
  const { id } = await signIn();
  const issued = await certify(id);
  for (const other of [{ name: "former" }, { name: `sign-in:${id}` }, { keyHash: sha256Hex("another") }])
    await assert.rejects(use(credentialOf({ ...issued, ...other })), { code: "Unauthenticated" });
  await group.settle(control.signOut({ ref: id }, LOCAL));
  await assert.rejects(use(id), ENDED);
  await use(credentialOf(issued));
});

test("too many sign-ins end only that person's oldest, and turning the provider off removes all", async (t) => {
  const { control, group, manager, signIn, use } = await open(t);
  const ids: string[] = [];
  for (let n = 0; n < 60; n += 1) ids.push((await signIn({ subject: `other${n}` })).id);
  const oldest = await signIn();
  for (let n = 0; n < SIGN_INS_PER_PERSON_MAX; n += 1) ids.push((await signIn()).id);
  await assert.rejects(use(oldest.id), ENDED);
  for (const id of ids) await use(id);
  await group.settle(control.setSso(SetSsoRequest.create(), LOCAL));
  for (const id of ids) assert.throws(() => manager.users.find(id), /has ended/);
});

test("the members of a group do not share the limit on event streams", async (t) => {
  const { signIn, use } = await open(t);
  const events = new LimitedEvents();
  const follow = async (subject: string) => {
    const user = await use((await signIn({ subject, email: "" })).id);
    return events.visible({ user, scope: undefined }, Readable.from([{ warning: "first" }])).next();
  };
  for (let n = 0; n < 8; n += 1) await follow("busy");
  await assert.rejects(follow("busy"), { code: "ResourceExhausted" });
  for (let n = 0; n < 25; n += 1) await follow(`other${n}`);
});

test("a backup has the client secret, and a restore signs nobody in", async (t) => {
  const passphrase = "a long passphrase";
  const lost = await open(t);
  const { id } = await lost.signIn();
  await lost.group.clock.advance(5_000);
  const past = await lost.group.settle(lost.manager.history.stateAt(lost.group.clock.now(), never));
  assert.deepEqual(
    [past.ssoProviders.all()[0]?.clientSecret, lost.manager.users.ssoProvider()?.clientSecret],
    ["", SECRET],
  );
  const backup = Readable.from(await Array.fromAsync(lost.manager.backup(never, passphrase)));

  const group = new ManagerGroup({ seed: 2 });
  t.after(() => group.close());
  const machine = Object.assign(group.addMachine(), { nodeId: "fresh".padEnd(25, "0") });
  const { csrPem } = await newKeyAndRequest();
  const request = { backup, apply: true, csrPem, nodeId: machine.nodeId, availability: NodeSpec_Availability.ACTIVE };
  const { manager } = await Manager.restore(group.options(machine), { ...request, passphrase }, never);
  group.run(machine, manager);
  await assert.rejects(group.settle(manager.users.authenticate(id, never)), ENDED);
  assert.equal(manager.users.ssoProvider()?.clientSecret, SECRET);
  const { meta, spec } = normalizeUser(await group.settle(manager.control.getUser({ ref: "staff" }, LOCAL)));
  const resume = { ...UpdateUserRequest.create(), ref: "staff", version: meta.version, spec, suspended: false };
  await group.settle(manager.control.updateUser(resume, LOCAL));
  await assert.rejects(group.settle(manager.users.authenticate(id, never)), ENDED);
});
