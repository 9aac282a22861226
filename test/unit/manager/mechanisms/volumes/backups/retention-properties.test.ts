// Plays seeded sequences of schedule changes, manual backups, empty starts and restores. A model that reads no tags
// says which backups are promised: exactly those must remain outside the trash.

import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../../../proto/base/random.ts";
import { EMPTY_STARTS, HOUR_MS, database, passHours, reschedule, schedule, whileStopped } from "./support/series.ts";

const SEEDS = 12;
const STEPS = 30;

interface Plan {
  readonly owner: "admin" | "service";
  readonly everyHours: number;
  readonly rule: "daily" | "last";
  readonly count: number;
}

interface Made {
  readonly id: string;
  readonly day: number;
  /** Rises whenever the volume gets other data. */
  readonly series: number;
  readonly plans: readonly Plan[];
}

const isSame = (a: Plan, b: Plan): boolean => a.owner === b.owner && a.everyHours === b.everyHours;
const cronOf = ({ everyHours }: Plan): string => `0\t*/${everyHours}\t*\t*\t*`;

function isPromised(backup: Made, newer: readonly Made[], plan: Plan | undefined): boolean {
  if (plan === undefined) return true;
  const days = newer.filter(({ plans }) => plans.some((each) => isSame(each, plan))).map(({ day }) => day);
  return plan.rule === "last"
    ? days.length < plan.count
    : !days.includes(backup.day) && new Set(days).size < plan.count;
}

class Model {
  plans: readonly Plan[] = [];
  backups: readonly Made[] = [];
  series = 0;

  add(backup: Omit<Made, "series">): void {
    this.backups = [...this.backups, { ...backup, series: this.series }];
    if (backup.plans.length === 0) return;
    this.backups = this.backups.filter(
      (made, index, all) =>
        made.series !== this.series ||
        made.plans.length === 0 ||
        made.plans.some((old) =>
          isPromised(
            made,
            all.slice(index + 1),
            this.plans.find((each) => isSame(each, old)),
          ),
        ),
    );
  }
}

for (let seed = 1; seed <= SEEDS; seed += 1)
  test(`retention keeps exactly what is promised, with seed ${seed}`, async (t) => {
    const random = seededRandom(seed);
    const pick = <T>(values: readonly T[]): T =>
      values[Buffer.from(random.bytes(2)).readUInt16BE() % values.length] ?? assert.fail();
    const planOf = (owner: Plan["owner"], everyHours: number): Plan => ({
      owner,
      everyHours,
      rule: pick(["daily", "last"] as const),
      count: pick([1, 2, 3]),
    });
    const cluster = await database(t, []);
    const model = new Model();
    const record = (plans: readonly Plan[]): void =>
      model.add({ id: cluster.state("data").snapshotId, day: Math.floor(cluster.nowMs / (24 * HOUR_MS)), plans });
    const backUp = async (): Promise<void> => {
      await cluster.ok("backup data");
      record([]);
    };
    const changeService = async (): Promise<void> => {
      const plans = [1, 2, 6].filter(() => pick([true, true, false])).map((hours) => planOf("service", hours));
      await reschedule(
        cluster,
        plans.map((plan) => schedule(cronOf(plan), { [plan.rule]: plan.count })),
      );
      model.plans = [...model.plans.filter(({ owner }) => owner === "admin"), ...plans];
    };
    const changeAdmin = async (): Promise<void> => {
      const plan = planOf("admin", pick([1, 3]));
      const others = model.plans.filter(({ owner }) => owner !== "admin");
      const ends = others.length < model.plans.length && pick([true, false]);
      await cluster.ok(
        `backup data --schedule ${ends ? "none" : `${cronOf(plan)} --keep-${plan.rule} ${plan.count}`} --yes`,
      );
      model.plans = ends ? others : [...others, plan];
    };
    const startEmpty = async (): Promise<void> => {
      await pick(EMPTY_STARTS)[1](cluster);
      model.series += 1;
    };
    const restore = async (): Promise<void> => {
      await whileStopped(cluster, () => cluster.ok(`restore data --overwrite --backup ${pick(model.backups).id}`));
      model.series += 1;
    };
    const elect = (): Promise<void> => {
      cluster.newLeader();
      return cluster.pass();
    };
    const actions = [backUp, changeService, changeAdmin, startEmpty, restore, elect];
    for (let step = 0; step < STEPS; step += 1) {
      const action = actions[step] ?? pick(actions);
      await action();
      for (let hours = pick([0, 1, 4, 9]); hours > 0; hours -= 1) {
        await passHours(cluster, 1);
        const due = model.plans.filter(({ everyHours }) => (cluster.nowMs / HOUR_MS) % everyHours === 0);
        if (due.length > 0) record(due);
        assert.deepEqual(
          cluster.listed.map(({ id }) => id),
          model.backups.map(({ id }) => id),
          `step ${step}, after ${action.name}`,
        );
      }
    }
    assert.ok(cluster.listed.length < cluster.state("data").runs, "some backups expired");
  });
