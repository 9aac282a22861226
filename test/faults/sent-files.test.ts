// A deploy that sends files ends with the old release and its files, or the new one and its files, if the CLI, the leader
// or the node is killed in any phase. The services' own files are kept.

import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { Deployment_State } from "../../proto/gen/stacks.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { readIfThere } from "../cluster/support/processes.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { FaultLab } from "./support/fault-lab.ts";
import { ASSET_BYTES, Site } from "./support/site.ts";

const faults = await FaultLab.open({ name: "sent", managers: 3 });
const { lab } = faults;
const DEPLOY_MS = 300_000;

/** A test takes the site, and returns it if it passes. */
const current: { site: Site | undefined; release: number; count: number } = { site: undefined, release: 0, count: 0 };

/** Goes on with the previous test's site, which shows that a deploy works after each fault. */
async function runningSite(): Promise<Site> {
  const { site: passed } = current;
  current.site = undefined;
  if (passed !== undefined) return passed;
  const site = new Site(lab, `site${(current.count += 1)}`);
  site.edit({ isBroken: false });
  await site.project.run("up");
  current.release = site.latest;
  return site;
}

interface Deploy {
  readonly site: Site;
  readonly cli: ChildProcess;
  /** The number of the deployment before it. */
  readonly previous: number;
}

async function latestDeployment({
  name,
}: Site): Promise<{ readonly number: number; readonly state: Deployment_State }> {
  for await (const { deployment } of lab.control.watchDeployment({ stack: name, requestId: "" }, { signal: bound() }))
    if (deployment !== undefined) return deployment;
  assert.fail(`stack ${name} has no deployment`);
}

async function until(isReached: () => boolean | Promise<boolean>): Promise<void> {
  await eventually(
    async () => (await isReached()) || undefined,
    () => String(isReached),
    { stepMs: 5 },
  );
}

async function untilAccepted({ previous, site }: Deploy): Promise<void> {
  await until(async () => {
    const { number, state } = await latestDeployment(site);
    return number > previous && state !== Deployment_State.STORING;
  });
}

async function untilStopping({ site }: Deploy): Promise<void> {
  await lab.until((view) =>
    view
      .tasks(`${site.name}_web`)
      .find(({ desiredState, status }) => desiredState > TaskState.RUNNING && status.state === TaskState.RUNNING),
  );
}

/** The node writes the journal just before it changes the first file. */
async function untilApplying({ site }: Deploy): Promise<void> {
  await until(() => existsSync(`${faults.stateDir("w1")}/volumes/${site.name}_dir.site/changing/journal.json`));
}

async function untilRollingBack({ site }: Deploy): Promise<void> {
  await until(async () => (await latestDeployment(site)).state === Deployment_State.ROLLING_BACK);
}

/** Each waits for its phase. */
const PHASES: Readonly<Record<string, (deploy: Deploy) => Promise<unknown>>> = {
  "files are uploaded": ({ cli }) =>
    until(() => Number(/wchar: (\d+)/.exec(readIfThere(`/proc/${cli.pid}/io`))?.[1]) > ASSET_BYTES / 4),
  "the deploy is accepted": untilAccepted,
  "old tasks stop": untilStopping,
  "files are applied": untilApplying,
  "new tasks start": ({ site }) =>
    lab.until((view) => view.wanted(`${site.name}_web`).find(({ status }) => status.state === TaskState.STARTING)),
  "a rollback begins": untilRollingBack,
  "a rollback restores files": (deploy) => untilRollingBack(deploy).then(() => untilApplying(deploy)),
};

/** Each returns once the cluster has recovered. */
const VICTIMS: Readonly<Record<string, (cli: ChildProcess, leader: string) => unknown>> = {
  "the CLI is killed": (cli) => assert.ok(cli.kill("SIGKILL")),
  "the leader is killed": async (_, leader) => {
    await lab.kill(leader);
    await lab.start(leader);
    await faults.untilWhole();
  },
  "the node's daemon is killed": () => lab.kill("w1").then(() => lab.start("w1")),
  "the node loses power": () => lab.powerOff("w1").then(() => lab.start("w1")),
};

for (const flags of [[], ["--replace", "./site/code", "--yes"]])
  for (const [victim, kill] of Object.entries(VICTIMS))
    for (const [phase, untilPhase] of Object.entries(PHASES))
      test(`${["up", ...flags].join(" ")} is atomic if ${victim} when ${phase}`, async (t) => {
        const [leader, isBroken] = [await faults.leader(), phase.includes("rollback")];
        lab.entryNode = await faults.follower();
        const site = await runningSite();
        const { number: previous } = await latestDeployment(site);
        await site.write();
        site.edit({ isBroken });
        const spawned = Promise.withResolvers<ChildProcess>();
        const up = site.project.tsswarm(["up", ...flags], { onSpawn: spawned.resolve, timeoutMs: DEPLOY_MS });
        const cli = await spawned.promise;
        const missed = up.then(({ stderr }) => assert.fail(`up ended before the phase: ${stderr}`));
        await Promise.race([untilPhase({ site, cli, previous }), missed]);
        await kill(cli, leader);
        const ran = await up;

        const isAccepted = (await latestDeployment(site)).number > previous;
        const isNew = isAccepted && (await lab.tsswarm(lab.entryNode, ["stack", "wait", site.name])).code === 0;
        t.diagnostic(`the ${isNew ? "new" : "old"} release runs`);
        if (cli.signalCode === null) assert.equal(ran.code, isNew ? 0 : 1, ran.stdout + ran.stderr);
        // Only a task that dies with its node may fail a sound release.
        if (isBroken || (isAccepted && !victim.includes("power"))) assert.equal(isNew, !isBroken, ran.stderr);
        if (isNew) current.release = site.latest;
        await site.assertRuns(current.release, { isReplaced: isNew && flags.length > 0 });
        current.site = site;
      });
