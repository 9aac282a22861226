// Tickets, the connections that they give to the dashboard's process, and the certificate for browsers.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { type TestContext, test } from "node:test";
import { Connector } from "../../../../../deploy/daemon/dashboard/connector.ts";
import { TICKETS_MAX, TICKET_LIFETIME_MS, Tickets } from "../../../../../deploy/daemon/dashboard/tickets.ts";
import { CONNECTIONS_PER_USER_MAX } from "../../../../../deploy/daemon/remote/user-connections.ts";
import { TicketHolder } from "../../../../../deploy/dashboard/team/ticket-holder.ts";
import { sha256Hex } from "../../../../../proto/base/sha256.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { openPort } from "../remote/port.ts";

const DAY_MS = 86_400_000;
const callerOf = (keyHash: string) => ({ kind: "user", name: "ann", keyHash, addr: "192.0.2.1:1" }) as const;

/** Connects both sides without a process between them. */
async function openTeam(t: TestContext) {
  const port = await openPort(t);
  const identity = await port.addUser("ann");
  const keyHash = sha256Hex(new X509Certificate(identity.certPem).publicKey.export({ format: "der", type: "spki" }));
  const tickets = new Tickets({ clock: port.clock, find: (key) => port.users.find(key) });
  const connector = new Connector(port.shared.admission, tickets);
  const holder: TicketHolder = new TicketHolder("m1", (message) => {
    assert.ok(message.type === "connect");
    void connector.answer({ send: (answer, socket) => holder.settle(answer as never, socket) }, message);
  });
  const closed = new AbortController();
  t.after(() => closed.abort());
  const connect = (ticket: string) => holder.accessOf(ticket).connect(closed.signal);
  const caller = async (ticket: string): Promise<unknown> =>
    JSON.parse((await (await connect(ticket).local()).version({}, { signal: closed.signal })).version);
  return { ...port, caller, connect, holder, keyHash, tickets, ticket: tickets.issue(callerOf(keyHash)) };
}

test("a ticket connects as its user, and nothing else connects", async (t) => {
  const { caller, keyHash, ticket } = await openTeam(t);
  assert.deepEqual(await caller(ticket), { kind: "user", name: "ann", keyHash, addr: "dashboard" });
  for (const other of ["", keyHash]) await assert.rejects(caller(other), { code: "Unauthenticated" });
});

test("without a quorum, a ticket gives no connection but stays valid", async (t) => {
  const { caller, state, ticket, tickets } = await openTeam(t);
  state.hasMajority = false;
  await assert.rejects(caller(ticket), { code: "Unavailable", message: "no quorum" });
  assert.deepEqual(tickets.sweep(), []);
  state.hasMajority = true;
  await caller(ticket);
});

test("a suspension ends the ticket and its connections, also after the user is resumed", async (t) => {
  const { caller, change, clock, connect, holder, ticket, tickets } = await openTeam(t);
  const { signal } = holder.accessOf(ticket);
  const ended = Array.fromAsync((await connect(ticket).dial()).output);
  await change("ann", (user) => ({ ...user, suspended: true }));
  await assert.rejects(caller(ticket), /user ann is suspended/);
  for (const each of tickets.sweep()) holder.revoke({ type: "revoke", ...each });
  assert.match(String(signal.reason), /user ann is suspended/);
  await clock.advance(1_500);
  await ended;
  await change("ann", (user) => ({ ...user, suspended: false }));
  await assert.rejects(caller(ticket), { code: "Unauthenticated" });
});

test("an expired credential ends the ticket", async (t) => {
  const { clock, tickets } = await openTeam(t);
  await clock.advance(3_600_001);
  assert.match(tickets.sweep()[0]?.reason ?? "", /the credential of user ann has expired/);
});

test("the dashboard's connections count against the user's limit", async (t) => {
  const { connect, ticket } = await openTeam(t);
  const client = connect(ticket);
  for (let count = 0; count < CONNECTIONS_PER_USER_MAX; count++) await client.dial();
  await assert.rejects(client.dial(), { code: "ResourceExhausted" });
});

test("tickets are reused for a key, limited in number, and expire after the last link", async () => {
  const clock = new ManualClock();
  const tickets = new Tickets({ clock, find: () => undefined });
  const first = tickets.issue(callerOf("0"));
  for (let key = 1; key < TICKETS_MAX; key++) tickets.issue(callerOf(String(key)));
  assert.throws(() => tickets.issue(callerOf("more")), { code: "ResourceExhausted" });
  await clock.advance(TICKET_LIFETIME_MS - 1);
  assert.equal(tickets.issue(callerOf("0")), first);
  await clock.advance(1);
  assert.equal(tickets.sweep().length, TICKETS_MAX - 1);
  assert.equal(tickets.callerOf(first).keyHash, "0");
});

test("the certificate for browsers names only the dashboard, lasts 90 days and is renewed early", async (t) => {
  const { clock, users } = await openPort(t);
  const issue = async () =>
    new X509Certificate((await users.browserIdentity(["a.example", "192.0.2.1"]))?.certPem ?? "");
  const first = await issue();
  assert.equal(first.subjectAltName, "DNS:a.example, IP Address:192.0.2.1");
  assert.equal(Math.round((first.validToDate.getTime() - Date.now()) / DAY_MS), 90);
  assert.equal((await issue()).serialNumber, first.serialNumber);
  await clock.advance(30 * DAY_MS);
  assert.equal(Math.round(((await issue()).validToDate.getTime() - Date.now()) / DAY_MS), 120);
});
