// A stack of twelve services in five stages for deploy tests, with a check that it is fully deployed. Every release
// changes every service and the secret.

import assert from "node:assert/strict";
import type { ReadTx } from "../../manager/store/tx.ts";
import { currentVersion } from "../../manager/control/secrets/stored.ts";
import { StackService, StackSpec } from "../../proto/gen/stacks.ts";

/** The dependencies of each service. All except `db` also wait for `migrate`. */
export const SHOP: Readonly<Record<string, readonly string[]>> = {
  db: [],
  migrate: ["db"],
  cache: [],
  queue: [],
  search: [],
  agent: [],
  api: ["db", "cache"],
  worker: ["db", "queue"],
  mail: ["queue"],
  web: ["api"],
  admin: ["api", "search"],
  report: ["worker"],
};

/** Generated `create` functions accept only read-only lists. */
const list = <T>(...items: readonly T[]): readonly T[] => items;

/**
 * An image's name prefix tells simulated nodes how its tasks behave. `images` overrides the default, healthy images.
 */
export function shop(release: number, images: Readonly<Record<string, string>> = {}): StackSpec {
  const modes = {
    migrate: { $case: "replicatedJob", value: { totalCompletions: 1 } },
    agent: { $case: "global", value: {} },
    other: { $case: "replicated", value: { replicas: 2 } },
  } as const;
  return StackSpec.create({
    name: "shop",
    networks: list({ name: "shop_default" }),
    secrets: list({ name: "shop_password", data: Buffer.from(`password ${release}`) }),
    services: list(
      ...Object.entries(SHOP).map(([name, after]) =>
        StackService.create({
          preDeploy: name === "migrate",
          dependsOn: list(...after.map((other) => ({ service: `shop_${other}` }))),
          spec: {
            name: `shop_${name}`,
            mode: modes[name === "migrate" || name === "agent" ? name : "other"],
            task: {
              networks: list({ target: "shop_default" }),
              restart: { delayMs: 200 },
              container: {
                image: `${images[name] ?? (name === "migrate" ? "job" : "good")}:${release}`,
                secrets:
                  after.includes("db") || name === "db" ? list({ name: "shop_password" }) : list<{ name: string }>(),
              },
            },
          },
        }),
      ),
    ),
  });
}

/**
 * Asserts that every spec and the secret belong to this release. For release 0, only objects pending removal may
 * remain.
 */
export function assertRelease(view: ReadTx, release: number): void {
  const services = view.services.all().filter(({ pendingDelete }) => !pendingDelete);
  const found = services.map(({ spec }) => `${spec.name} ${spec.task.container.image.split(":")[1]}`);
  const wanted = release === 0 ? [] : Object.keys(SHOP).map((name) => `shop_${name} ${release}`);
  assert.deepEqual(found.sort(), wanted.sort());
  const [secret] = view.secrets.all();
  const text = secret === undefined ? "" : Buffer.from(currentVersion(view, secret)?.data ?? []).toString();
  assert.equal(text, release === 0 ? "" : `password ${release}`);
  for (const { spec } of services)
    for (const { version } of spec.task.container.secrets) assert.equal(version, secret?.current, spec.name);
}
