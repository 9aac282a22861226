// Tests the allow-list for a deployer's build options, and that users do not share build sessions.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { BuildRequest, RestrictedImages } from "../../../../../agent/index.ts";
import { restrictBuild } from "../../../../../deploy/daemon/access/images/build.ts";
import { type Session, sessionsOf } from "../../../../../deploy/daemon/http/build/session/sessions.ts";
import type { Backend } from "../../../../../deploy/daemon/http/route.ts";
import type { ApiRequest } from "../../../../../deploy/daemon/http/server/request.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { User, UserRole } from "../../../../../proto/gen/users.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";

function restrict(options: Partial<BuildRequest>, spec: object = {}, id = "u1"): BuildRequest {
  const user = normalizeUser(
    User.fromPartial({ id, spec: { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"], ...spec } }),
  );
  const request: BuildRequest = {
    context: { kind: "url", url: "https://example.com/a.tar" },
    dockerfile: { name: "" },
    output: { kind: "image", tags: ["shop-web"] },
    progress: () => undefined,
    ...options,
  };
  return restrictBuild(request, { rights: { user } } as unknown as RestrictedImages);
}

test("options that reach the host, and unclassified ones, are for admins", () => {
  for (const [what, options] of Object.entries({
    "--network host": { run: { network: "host" } },
    "--network bank_net": { run: { network: "bank_net" } },
    "--network container:a": { run: { network: "container:a" } },
    "--allow network.host": { run: { entitlements: ["network.host"] } },
    "--allow security.insecure": { run: { entitlements: ["security.insecure"] } },
    "--cgroup-parent": { run: { cgroupParent: "/x" } },
    "--ulimit rtprio": { run: { ulimits: [{ name: "rtprio", soft: 1, hard: 1 }] } },
    novel: { novel: true },
    devices: { run: { devices: [] } },
  }))
    assert.throws(() => restrict(options, { allow: ["build=*"] }), {
      code: "PermissionDenied",
      message: `user ci (deployer) may not build with ${what}: it requires the admin role`,
    });
  const run = { network: "none", cgroupParent: "", entitlements: [], ulimits: [{ name: "nofile", soft: 9, hard: 9 }] };
  assert.deepEqual(restrict({ run, noCache: true }).run, { ...run, memoryBytes: 0 });
});

test("each host that may use plain http needs a grant", () => {
  const args = new Map([["ALLOW_HTTP_HOSTS", "Git.lan:3000, files.lan"]]);
  assert.throws(() => restrict({ args }, { allow: ["http=files.lan"] }), /without the grant http=git.lan:3000;/);
  assert.equal(restrict({ args }, { allow: ["http=files.lan", "http=git.lan:3000"] }).args, args);
});

test("reaching the metadata service needs a grant, which covers no other entitlement", () => {
  const [run, spec] = [{ entitlements: ["network.metadata"] }, { allow: ["metadata=build"] }];
  assert.throws(() => restrict({ run }), /without the grant metadata=build;/);
  assert.deepEqual(restrict({ run }, spec).run?.entitlements, run.entitlements);
  assert.throws(() => restrict({ run: { entitlements: ["network.metadata", "network.host"] } }, spec), /admin role/);
});

test("pushing an image or a cache, and building despite --exclude-managers, need a build grant", () => {
  for (const [options, spec] of [
    [{ output: { kind: "image", tags: ["shop-web:1"], pushes: true } }, {}],
    [{ cacheTo: [{ kind: "registry", ref: "shop-web:cache", isAll: true }] }, {}],
    [{}, { limits: { excludeManagers: true } }],
  ] as const) {
    assert.throws(() => restrict(options, spec), /without the grant build=shop-web;/);
    assert.ok(restrict(options, { ...spec, allow: ["build=shop-*"] }).restriction);
  }
  assert.throws(() => restrict({ output: { kind: "cache" } }, { limits: { excludeManagers: true } }), /build=\*/);
});

test("steps get at most the user's memory limit, and the cache belongs to one user with one set of stacks", () => {
  const memory = (memoryBytes: number): number | undefined =>
    restrict({ run: { memoryBytes } }, { limits: { memoryBytes: 500 } }).run?.memoryBytes;
  assert.deepEqual([0, 100, 900].map(memory), [500, 100, 500]);
  const builds = [restrict({}), restrict({}, {}, "u2"), restrict({}, { stacks: ["bank", "shop"] })];
  assert.equal(new Set(builds.map(({ restriction }) => restriction?.cacheScope)).size, 3);
});

test("--require-userns applies to the user's builds", () => {
  for (const requireUserns of [true, false])
    assert.equal(restrict({}, { limits: { requireUserns } }).restriction?.requiresUserns, requireUserns);
});

test("a session is found only by the caller who opened it", () => {
  const backend = { clock: systemClock } as Backend;
  const callers = [{ kind: "user", keyHash: "a" }, { kind: "user", keyHash: "b" }, { kind: "local" }];
  const all = callers.map((caller) => sessionsOf(backend, { caller } as ApiRequest));
  void all[0]?.keep("s", { client: { closed: Promise.withResolvers().promise } } as unknown as Session);
  assert.deepEqual(
    all.map((sessions) => sessions.has("s")),
    [true, false, false],
  );
});
