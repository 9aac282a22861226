// What `user create` and `user update` do without being told: user namespaces, and the question before root grants.

import assert from "node:assert/strict";
import { test } from "node:test";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NodeDescription } from "../../../../../proto/gen/objects.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

/** Each node supports user namespaces or not. */
async function open(nodes: Record<string, boolean> = { m1: true }) {
  const sources = { clock: new ManualClock(Date.parse("2026-01-01")), random: seededRandom(1) };
  const store = memoryStore(sources.clock);
  await addCluster(store);
  for (const [hostname, userNamespaces] of Object.entries(nodes))
    await addNode(store, hostname, { description: NodeDescription.create({ hostname, userNamespaces }) });
  const control = clientOf(
    createControl({
      ...leaderDefaults(),
      ...sources,
      store,
      userAuthority: new UserAuthority(sources),
      members: () => [{ nodeId: "m1", addr: "10.0.0.1:2377", isLeader: true, isReachable: true, isLearner: false }],
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: () => assert.fail("users need no streams") },
    }),
  );
  return {
    user: (line: string) => runCommand(["user", ...line.split(" ")], { control, now: sources.clock.now() }),
    spec: (name: string) => store.view().users.byName(name)[0]?.spec,
  };
}

const DEPLOYER = "create --role deployer --stack shop";

test("a new deployer gets user namespaces unless the admin opts out, and later updates keep the choice", async () => {
  const { spec, user } = await open();
  await user(`${DEPLOYER} ci`);
  await user(`${DEPLOYER} --require-userns=false old`);
  await user("update --allow-add port=80 ci old");
  await user("create --role viewer vera");
  assert.equal(spec("vera")?.limits.requireUserns, false);
  await user("update --role deployer --stack-add blog vera");
  assert.deepEqual(
    ["ci", "old", "vera"].map((name) => spec(name)?.limits.requireUserns),
    [true, false, true],
  );
});

test("a node without user namespaces is named, and can still get the deployer's tasks", async () => {
  const { spec, user } = await open({ m1: true, old: false });
  assert.match((await user(`${DEPLOYER} ci`)).err, /without user namespaces, which old cannot provide/);
  assert.equal(spec("ci")?.limits.requireUserns, false);
});

for (const grants of [
  ...["bind=/", "bind=/etc/nginx", "bind=/var", "bind=/srv/../root", "bind=/var/run/docker.sock", "bind=/home/ann"],
  ...["bind=/home/ann/.ssh", "bind=/srv/*", "bind=*", "bind=/srv bind=/srv/shop", "network=host", "build=*"],
  ...["capability=SYS_ADMIN", "capability=cap_sys_module", "capability=ALL", "capability=*", "metadata=shop_web"],
  "capability=net_admin",
])
  test(`${grants} is refused without consent`, async () => {
    const { spec, user } = await open();
    const flags = (flag: string) => grants.replaceAll(/(^| )/g, `$1${flag} `);
    await user(`${DEPLOYER} ci`);
    for (const line of [`${DEPLOYER} ${flags("--allow")} new`, `update ${flags("--allow-add")} ci`]) {
      const { code, err, out } = await user(line);
      assert.deepEqual([code, out, spec("new"), spec("ci")?.allow], [1, "", undefined, []]);
      assert.match(err, /amount to root.*add --yes/s);
    }
    assert.equal((await user(`update --yes ${flags("--allow-add")} ci`)).code, 0);
    assert.equal(spec("ci")?.allow.length, grants.split(" ").length);
    assert.equal((await user("update --allow-add port=80 ci")).code, 0);
  });

test("ordinary grants need no consent, but a parent of a granted path does", async () => {
  const { user } = await open();
  const grants =
    "bind=/srv/shop bind=/srv/shop2 bind=/var/lib/postgresql bind=/home/ann/site capability=IPC_LOCK network=*";
  assert.equal((await user(`${DEPLOYER} ${grants.replaceAll(/(^| )/g, "$1--allow ")} ci`)).code, 0);
  assert.match((await user("update --allow-add bind=/srv ci")).err, /bind=\/srv\/shop: a symbolic link/);
});
