// The backup schedules of a stack file's volumes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";
import { backupSchedulesOf, printBackupSchedule } from "../../../../../proto/model/volume/backup-schedule.ts";
import { projectOf, shop, specOf, web } from "./support/project.ts";

const NIGHTLY = "{destination: offsite, schedule: '0 3 * * *', keep: {daily: 7, last: 2}}";
const PRINTED = 'shop_data to offsite at "0 3 * * *", keeping last 2, 7 daily';

function file(backup: string, services = web("volumes: [data:/data]")): string {
  return `${services}volumes:\n  data:\n    x-tsswarm: {backup: ${backup}}\n`;
}

const schedules = (text: string, name?: string): readonly string[] =>
  backupSchedulesOf(specOf(text, name)).map(printBackupSchedule);

test("the services that write to a volume get its schedules, also after stack config", () => {
  const reader = "  reader:\n    image: nginx\n    volumes: [data:/data:ro]\n";
  const text = file(`[${NIGHTLY}, {destination: disk, schedule: '@hourly'}]`, web("volumes: [data:/data]") + reader);
  const expected = [PRINTED, 'shop_data to disk at "@hourly", keeping all'];
  assert.deepEqual(schedules(text), expected);
  assert.deepEqual(schedules(printProject(projectOf(text))), expected);
  // Present but empty, which removes the service's schedules.
  assert.deepEqual(specOf(text, "shop_reader").backups, { schedules: [] });
});

test("a schedule takes a time zone, and one under a misspelled key is reported", () => {
  const text = file("{destination: d, schedule: '@daily', schedule_time_zone: Asia/Tokyo}");
  assert.deepEqual(schedules(printProject(projectOf(text))), ['shop_data to d at "@daily" (Asia/Tokyo), keeping all']);
  assert.throws(() => shop(text.replace("Asia/Tokyo", "Mars")), /compose\.yml:7.*invalid time zone/);
  assert.match(
    projectOf(text.replace("x-tsswarm", "x-tswarm")).reading.losses.lines().join(),
    /x-tswarm schedules no backups/,
  );
});

test("a plan shows a schedule as one line", () => {
  assert.deepEqual(specDifferences(specOf(file("[]")), specOf(file(NIGHTLY))), [`+ backups: ${PRINTED}`]);
});

test("a schedule that cannot work is rejected with its line, and one that is unused is reported", () => {
  for (const [text, message] of [
    [file("{schedule: '@daily'}"), /destination is required/],
    [file("{destination: d, schedule: '0 0 30 2 *'}"), /compose\.yml:7.*matches no date/],
    [file("{destination: d, schedule: '@daily', keep: {days: 7}}"), /Additional property days/],
    [file(NIGHTLY, web("volumes: [data:/data]", "deploy: {mode: global}")), /each node has its own copy/],
    [file(NIGHTLY, web("volumes: [data:/data]", "deploy: {replicas: 2}")), /use one replica/],
  ] as const)
    assert.throws(() => shop(text), message);
  assert.match(shop(file(NIGHTLY, web())).notes.join(), /volume data is not backed up: no service mounts it/);
});

test("a schedule with a command goes only to the service that runs it, also after stack config", () => {
  const two = `${web("volumes: [data:/data]")}  db:\n    image: postgres\n    volumes: [data:/data]\n`;
  const having = (keys: string): string => file(`{destination: d, schedule: '@daily', ${keys}}`, two);
  const text = having("pre_command: 'dump >out', pre_command_service: db, pre_command_timeout: 2h");
  const expected = { args: ["/bin/sh", "-c", "dump >out"], service: "shop_db", timeoutMs: 7_200_000 };
  for (const each of [text, printProject(projectOf(text))])
    assert.deepEqual(backupSchedulesOf(specOf(each, "shop_db"))[0]?.preCommand, expected);
  assert.deepEqual(schedules(text, "shop_web"), []);
  assert.throws(() => shop(having("pre_command: dump")), /choose one with pre_command_service/);
  assert.throws(() => shop(having("pre_command: dump, pre_command_service: bd")), /bd is not a service that writes/);
  assert.throws(() => shop(having("pre_command: []")), /must not be empty/);
  assert.throws(() => shop(having("pre_command_service: db")), /pre_command is required/);
});

test("a test goes to the one service whose image runs it", () => {
  const writers = `${web("volumes: [data:/data]")}  db:\n    image: postgres\n    volumes: [data:/data]\n`;
  const tested = (keys: string): string => file(`{destination: d, schedule: '@daily', test: {${keys}}}`, writers);
  const text = tested("schedule: '@weekly', command: check, timeout: 90s, service: db");
  const plain = 'shop_data to d at "@daily", keeping all';
  for (const each of [text, printProject(projectOf(text))]) {
    assert.deepEqual(schedules(each, "shop_web"), [plain]);
    assert.deepEqual(schedules(each, "shop_db"), [
      `${plain}, tested at "@weekly" with ["/bin/sh","-c","check"] for up to 1m30s`,
    ]);
  }
  assert.throws(() => shop(tested("schedule: '@weekly', command: check")), /compose\.yml:10.*several services/);
  assert.throws(
    () => shop(tested("schedule: '@weekly', service: other")),
    /test.service: other is not a service that writes/,
  );
  assert.throws(() => shop(tested("command: check")), /schedule is required/);
  const dumped =
    "{destination: d, schedule: '@daily', pre_command: dump, pre_command_service: web, test: {schedule: '@daily', command: check}}";
  assert.match(schedules(file(dumped, writers), "shop_web").join(), /tested at/);
});
