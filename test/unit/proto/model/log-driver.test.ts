// Tests log drivers and their options: Docker's names, defaults, validation and what older releases are given.

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  checkLogFields,
  logConfigOf,
  logFields,
  logLimits,
  withLogDefault,
} from "../../../../proto/model/task/log-driver.ts";
import { syslogSettings } from "../../../../proto/model/task/log-syslog.ts";
import { containerLogConfig, logWarnings } from "../../../../proto/model/task/log-warnings.ts";

type Options = Record<string, string>;

test("defaults to five files of ten megabytes, which options override", () => {
  const limits = (driver: string, options: Options): unknown => logLimits(logFields({ driver, options }));
  assert.deepEqual(limits("", {}), { maxBytes: 10_485_760, maxFiles: 5 });
  assert.deepEqual(limits("local", { "max-size": "1m", "max-file": "3" }), { maxBytes: 1_048_576, maxFiles: 3 });
  assert.deepEqual(limits("syslog", { "cache-max-size": "1k", "max-file": "3" }), { maxBytes: 65_536, maxFiles: 3 });
  assert.equal(limits("none", {}), undefined);
});

test("any config reads back, and the released fields hold only what older releases accept", () => {
  const cases: readonly (readonly [string, Options, string, Options])[] = [
    ["json-file", { tag: "web", "max-size": "10k" }, "json-file", { "max-size": "65536" }],
    ["journald", { "max-file": "2" }, "", {}],
    ["grafana/loki:latest", { "max-size": "any" }, "", {}],
    ["none", { "max-size": "1m" }, "none", {}],
  ];
  for (const [driver, options, logDriver, logOptions] of cases) {
    const fields = logFields({ driver, options });
    assert.deepEqual(
      [logConfigOf(fields), fields.logDriver, fields.logOptions],
      [{ driver, options }, logDriver, logOptions],
    );
    checkLogFields(fields);
  }
  assert.equal(logFields({ driver: "local", options: { "max-file": "2" } }).logConfig, undefined);
  assert.throws(() => checkLogFields({ logDriver: "syslog", logOptions: {} }), /unknown log driver "syslog"/);
  assert.throws(() => checkLogFields({ logDriver: "", logOptions: { tag: "a" } }), /invalid log opt tag/);
});

test("a setting without effect gets a warning", () => {
  const cases: readonly (readonly [string, Options, RegExp])[] = [
    ["gelf", { tag: "a" }, /^log driver gelf cannot be used[^\n]*$/],
    ["", { tag: '{{.Name}} {{index .ContainerLabels "a"}}', env: "A", mode: "non-blocking" }, /^$/],
    ["local", { tag: "a" }, /^log option tag is ignored: it has no effect with log driver local$/],
    ["journald", { tag: "{{.Task.Slot}}" }, /^log option tag is ignored: unknown field \.Task/],
    ["journald", { "env-regex": "(" }, /^log option env-regex is ignored: /],
    [
      "syslog",
      { "syslog-address": "logs:514" },
      /^log driver syslog cannot be used: invalid syslog address "logs:514"/,
    ],
  ];
  for (const [driver, options, expected] of cases) {
    const warnings = logWarnings({ driver, options }).map(({ warning }) => warning);
    assert.match(warnings.join("\n"), expected);
  }
});

test("a container with an unknown or invalid setting is rejected", () => {
  const rejected: readonly (readonly [string, Options, RegExp])[] = [
    ["sislog", {}, /^unknown log driver "sislog": valid drivers are journald, json-file, local, none, redis, syslog$/],
    ["gelf", {}, /^unknown log driver "gelf"/],
    ["", { colour: "a" }, /^unknown log opt "colour" for json-file log driver: valid options are max-size, max-file/],
    ["json-file", { "max-size": "2t" }, /^invalid log opt max-size "2t": it must be from 64k to 1t/],
    ["json-file", { "max-file": "0" }, /^invalid log opt max-file "0": it must be an integer from 1 to 1000$/],
    ["syslog", { "syslog-facility": "24" }, /^invalid syslog facility "24"/],
    ["syslog", { "syslog-format": "x" }, /^invalid syslog format "x"/],
    ["syslog", { "syslog-address": "tcp://a:65536" }, /^invalid syslog address/],
  ];
  for (const [logDriver, logOptions, message] of rejected)
    assert.throws(() => containerLogConfig({ logDriver, logOptions }), { code: "InvalidArgument", message });
});

test("a syslog address defaults to /dev/log, and its port to 514", () => {
  assert.deepEqual(syslogSettings({}), { address: { scheme: "unixgram", path: "/dev/log" }, facility: 3, format: "" });
  assert.deepEqual(syslogSettings({ "syslog-address": "udp://[::1]" }).address, {
    scheme: "udp",
    host: "::1",
    port: 514,
  });
});

test("the cluster's default applies only without a driver and options", () => {
  const fallback = { driver: "journald", options: { tag: "a" } };
  const effective = (driver: string, options: Options): unknown =>
    logConfigOf(withLogDefault(logFields({ driver, options }), fallback));
  assert.deepEqual(effective("", {}), fallback);
  assert.deepEqual(effective("json-file", {}), { driver: "json-file", options: {} });
  assert.deepEqual(effective("", { "max-file": "2" }), { driver: "", options: { "max-file": "2" } });
});
