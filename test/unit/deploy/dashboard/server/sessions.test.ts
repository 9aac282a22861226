// The dashboard's one-time links and sessions.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Access } from "../../../../../deploy/dashboard/server/access.ts";
import { SESSION_LIMITS, Sessions, type SignIn } from "../../../../../deploy/dashboard/server/sessions.ts";
import { fakeAccess, fakeAccount } from "../../../../support/servers/dashboard-server.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

function setUp(accountOf = fakeAccount) {
  const clock = new ManualClock();
  const sessions = new Sessions(clock, accountOf);
  const signIn = (access: Access, session?: string) => {
    const result = sessions.signIn({ link: sessions.createLink(access), session });
    return result.type === "welcome" ? result : assert.fail(result.reason);
  };
  return { clock, sessions, signIn };
}

const outcome = (result: SignIn): string =>
  result.type === "welcome" ? "welcome" : `${result.type}: ${result.reason}`;

test("a link works once, for five minutes, and is not a session", async () => {
  const { clock, sessions } = setUp();
  const [first, second] = [sessions.createLink(fakeAccess()), sessions.createLink(fakeAccess())];
  for (const hello of [{}, { link: "" }, { session: "" }, { session: first }])
    assert.equal(sessions.signIn(hello).type, "signed-out");
  await clock.advance(5 * MINUTE_MS - 1);
  assert.equal(outcome(sessions.signIn({ link: first })), "welcome");
  assert.match(outcome(sessions.signIn({ link: first })), /^signed-out: the link was already used/);
  await clock.advance(1);
  assert.match(outcome(sessions.signIn({ link: second })), /^signed-out: .* older than 5 minutes/);
});

test("a session lasts 12 hours from the last link, however often it is used", async () => {
  const { clock, sessions, signIn } = setUp();
  const access = fakeAccess();
  const { token } = signIn(access);
  await clock.advance(HOUR_MS);
  const link = sessions.createLink(access);
  assert.equal(outcome(sessions.signIn({ link, session: token })), "welcome");
  assert.equal(sessions.signIn({ link }).type, "signed-out");
  await clock.advance(12 * HOUR_MS - 1);
  assert.equal(outcome(sessions.signIn({ link, session: token })), "welcome");
  await clock.advance(1);
  assert.equal(outcome(sessions.signIn({ session: token })), "signed-out: the session has ended");
});

test("another user's link starts a session of that user", () => {
  const { signIn } = setUp();
  const [ann, bob] = [fakeAccess(), fakeAccess()];
  const first = signIn(ann);
  const second = signIn(bob, first.token);
  assert.notEqual(second.token, first.token);
  assert.equal(second.session.account.signal, bob.signal);
});

test("the end of a user's access signs out their pages and voids their links, and only theirs", () => {
  const { sessions, signIn } = setUp();
  const ended = new AbortController();
  const access = fakeAccess("test", ended.signal);
  const [own, other, link] = [signIn(access), signIn(fakeAccess()), sessions.createLink(access)];
  const reasons: string[] = [];
  for (const { session } of [own, other]) session.pages.add((reason) => reasons.push(reason));
  ended.abort(new Error("revoked"));
  assert.deepEqual(reasons, ["revoked"]);
  assert.equal(sessions.signIn({ session: own.token }).type, "signed-out");
  for (const each of [link, sessions.createLink(access)])
    assert.equal(outcome(sessions.signIn({ link: each })), "signed-out: revoked");
  assert.equal(outcome(sessions.signIn({ session: other.token })), "welcome");
});

test("a new link works after the daemon has rejected the user's earlier credential", () => {
  let rejected = new AbortController();
  const { sessions, signIn } = setUp((access) => fakeAccount({ ...access, signal: rejected.signal }));
  const access = fakeAccess();
  const { token } = signIn(access);
  rejected.abort();
  rejected = new AbortController();
  assert.notEqual(signIn(access, token).token, token);
  assert.equal(sessions.signIn({ session: token }).type, "signed-out");
});

test("too many links or sessions replace the user's own oldest, preferring a session without pages", () => {
  const { sessions, signIn } = setUp();
  const [access, otherLink, other] = [fakeAccess(), sessions.createLink(fakeAccess()), signIn(fakeAccess())];
  const links = Array.from({ length: SESSION_LIMITS.linksPerUser + 1 }, () => sessions.createLink(access));
  assert.deepEqual(
    links.filter((link) => sessions.signIn({ link }).type !== "welcome"),
    links.slice(0, 1),
  );
  const own = Array.from({ length: SESSION_LIMITS.sessionsPerUser }, () => signIn(access));
  own[0]?.session.pages.add(() => assert.fail("an open page was signed out"));
  signIn(access);
  assert.deepEqual(
    own.filter(({ token }) => sessions.signIn({ session: token }).type !== "welcome"),
    own.slice(1, 2),
  );
  for (const hello of [{ link: otherLink }, { session: other.token }])
    assert.equal(outcome(sessions.signIn(hello)), "welcome");
});

test("at the limit of pages or of all sessions, a link remains valid", () => {
  const { sessions, signIn } = setUp();
  const access = fakeAccess();
  const { session } = signIn(access);
  const link = sessions.createLink(access);
  while (session.pages.size < SESSION_LIMITS.pagesPerUser) session.pages.add(() => undefined);
  assert.match(outcome(sessions.signIn({ link })), /^full: you have 64 pages open/);
  session.pages.clear();
  for (let count = 1; count < SESSION_LIMITS.sessions; count++) signIn(fakeAccess());
  assert.match(outcome(sessions.signIn({ link })), /^full: the dashboard has 1024 sessions/);
  sessions.end(session, "you signed out");
  assert.equal(outcome(sessions.signIn({ link })), "welcome");
});
