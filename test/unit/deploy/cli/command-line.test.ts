// Tests that command lines are parsed by docker's flag rules, and that invalid ones get docker's errors and the usage.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Command } from "commander";
import { readCommandLine } from "../../../../deploy/cli/command-line.ts";
import type { Context } from "../../../../deploy/cli/context.ts";
import { helpText } from "../../../../deploy/cli/help.ts";
import { addService } from "../../../../deploy/cli/service/service.ts";
import { addCreateFlags } from "../../../../deploy/cli/container/flags/request.ts";
import { addSwarm } from "../../../../deploy/cli/swarm/swarm.ts";
import { UsageError } from "../../../../deploy/cli/usage.ts";

/** Its subcommands are parsed and described, but never run. */
function program(): Command {
  const made = new Command("tsswarm").version("1", "-v, --version").enablePositionalOptions();
  made.option("-H, --host <string>", "Daemon socket to connect to");
  addService(made.command("service").description("Manage services"), {
    signal: new AbortController().signal,
  } as Context);
  return made;
}

function read(...words: readonly string[]): readonly string[] {
  return readCommandLine(program(), words).argv;
}

/** Returns the first line of the error, and the exit status. */
function refused(...words: readonly string[]): readonly [string, number] {
  try {
    readCommandLine(program(), words);
  } catch (error) {
    assert.ok(error instanceof UsageError, String(error));
    return [error.message.split("\n", 1)[0] ?? "", error.exitCode];
  }
  throw new assert.AssertionError({ message: `${words.join(" ")} was taken` });
}

test("a flag's value can be a separate argument, follow =, or directly follow a short flag", () => {
  for (const words of [["--publish", "80:80"], ["--publish=80:80"], ["-p", "80:80"], ["-p80:80"], ["-p=80:80"]])
    assert.deepEqual(read("service", "create", ...words, "web"), ["service", "create", "--publish=80:80", "--", "web"]);
  assert.deepEqual(read("service", "create", "--hostname", "-x", "web").slice(2), ["--hostname=-x", "--", "web"]);
});

test("boolean flags can be combined, turned off and turned on again, and the last one wins", () => {
  assert.deepEqual(read("service", "ps", "-qfname=a", "web").slice(2), ["--filter=name=a", "--quiet", "--", "web"]);
  assert.deepEqual(read("service", "create", "-dt=false", "web").slice(2), ["--detach", "--no-tty", "--", "web"]);
  assert.deepEqual(read("service", "ps", "--no-trunc=true", "web").slice(2), ["--no-trunc", "--", "web"]);
  assert.deepEqual(read("service", "ps", "--no-trunc", "--no-trunc=0", "web").slice(2), ["--", "web"]);
  assert.match(refused("service", "update", "--detach=maybe", "web")[0], /"maybe" for "-d, --detach" flag: it must be/);
});

test("flags can come before or after arguments, but those in a service's command belong to it", () => {
  assert.deepEqual(read("service", "update", "web", "--replicas", "3").slice(2), ["--replicas=3", "--", "web"]);
  const words = ["web:1", "httpd", "-p", "80", "--host=x", "--", "y"];
  assert.deepEqual(read("-H", "unix:///s", "service", "create", "--host", "db:10.0.0.1", ...words), [
    "--host=unix:///s",
    "service",
    "create",
    "--host=db:10.0.0.1",
    "--",
    ...words,
  ]);
});

test("rejects an invalid command line with docker's message and exit status", () => {
  const cases: readonly (readonly [string, string, number])[] = [
    ["service create --foo x", "unknown flag: --foo", 125],
    ["service ls -qx", "unknown shorthand flag: 'x' in -qx", 125],
    ["service create --name", "flag needs an argument: --name", 125],
    ["service ls -f", "flag needs an argument: 'f' in -f", 125],
    ["service nope", "tsswarm: unknown command: tsswarm service nope", 1],
    ["ps", "tsswarm: unknown command: tsswarm ps", 1],
    ["service create", "tsswarm: 'tsswarm service create' requires at least 1 argument", 1],
    ["service update a b", "tsswarm: 'tsswarm service update' requires 1 argument", 1],
    ["service ls a", "tsswarm: 'tsswarm service ls' accepts no arguments", 1],
    ["service diff a 1 2 3", "tsswarm: 'tsswarm service diff' accepts at most 3 arguments", 1],
  ];
  for (const [words, message, status] of cases) assert.deepEqual(refused(...words.split(" ")), [message, status]);
  assert.throws(() => read("compose", "up"), {
    message: /tsswarm compose\n.*`tsswarm /,
  });
  assert.throws(() => read("service", "create"), {
    message:
      /\n\nUsage: {2}tsswarm service create \[OPTIONS\] IMAGE \[COMMAND\] \[ARG\.\.\.\]\n\nRun 'tsswarm service cr/,
  });
});

test("rejects a value that is invalid for any service by its flag, before any request", () => {
  const cases: readonly (readonly [flag: string, value: string, message: RegExp])[] = [
    ["--restart-delay", "5", /^invalid argument "5" for "--restart-delay" flag: expected numbers with units/],
    ["--replicas", "-1", /^invalid argument "-1" for "--replicas" flag: it must be a whole number from 0 to/],
    ["--limit-memory", "lots", /^invalid argument "lots" for "--limit-memory" flag: expected a number with/],
    ["--update-order", "up", /^invalid argument "up" for "--update-order" flag: it must be one of/],
    ["--env-add", "=x", /^invalid argument "=x" for "--env-add" flag: invalid environment variable: =x/],
    ["--publish-rm", "80:80", /^invalid argument "80:80" for "--publish-rm" flag: it must be the target port/],
  ];
  for (const [flag, value, message] of cases) {
    const [text, status] = refused("service", "update", flag, value, "web");
    assert.match(text, message);
    assert.equal(status, 125);
  }
  // Whether this value is valid depends on the service.
  assert.deepEqual(read("service", "update", "--max-concurrent", "3", "web").slice(2, 3), ["--max-concurrent=3"]);
});

test("unsupported docker flags and subcommands explain why, without the usage", () => {
  const made = program();
  addSwarm(made.command("swarm"), { signal: new AbortController().signal } as Context);
  const run = (...words: readonly string[]): unknown =>
    made.exitOverride().parse(readCommandLine(made, words).argv, { from: "user" });
  assert.throws(() => run("service", "create", "--isolation", "x", "web"), {
    exitCode: 1,
    message: /^--isolation is not supported: .*[^\n]$/,
  });
  addCreateFlags(made.command("run"));
  assert.throws(() => run("run", "--kernel-memory", "1g"), {
    exitCode: 125,
    message: /^--kernel-memory is not supported: /,
  });
  assert.throws(() => run("swarm", "update", "--external-ca", "x"), { message: /^--external-ca is not supported: / });
  assert.throws(() => run("swarm", "ca", "--external-ca", "x"), { message: /--external-ca.* is not supported: / });
  assert.doesNotMatch(helpText(readCommandLine(made, ["swarm", "ca"]).command, 80), /external-ca/);
});

test("shows help for the long form, the short flag or a bare command group", () => {
  for (const words of [["service"], ["service", "create", "--help"], ["service", "rm", "-h"], []])
    assert.ok(readCommandLine(program(), words).wantsHelp, words.join(" "));
  assert.ok(!readCommandLine(program(), ["service", "create", "web", "--help"]).wantsHelp);
  assert.ok(!readCommandLine(program(), ["-v"]).wantsHelp);
});

test("help has docker's layout", () => {
  const help = (...words: readonly string[]): string => helpText(readCommandLine(program(), words).command, 80);
  assert.equal(
    help("service", "rollback", "--help"),
    `Usage:  tsswarm service rollback [OPTIONS] SERVICE

Revert changes to a service's configuration

Options:
  -d, --detach    Exit immediately instead of waiting for the service to
                  converge
  -q, --quiet     Suppress progress output
      --to uint   Revision to roll back to (default: the previous one)
  -y, --yes       Do not ask before hiding data or ending a protection

Examples:
  # Undo the last update
  tsswarm service rollback web

  # Return to a revision from 'service history'
  tsswarm service rollback --to 3 web
`,
  );
  assert.match(help("service", "rm", "--help"), /\n\nAliases:\n {2}tsswarm service rm, tsswarm service remove\n/);
  assert.match(help("service"), /\nCommands:\n {2}create {6}Create a new service\n {2}diff {8}Show/);
  assert.match(
    help("service", "create", "-h"),
    /--update-delay duration +Delay between updates\n +\(ns\|us\|ms\|s\|m\|h\) \(default 0s\)\n/,
  );
  assert.match(
    help("service", "update", "-h"),
    /--update-delay duration +Delay between updates\n +\(ns\|us\|ms\|s\|m\|h\)\n/,
  );
});

test("the installed CLI does not mistake a service's flags for Node's or its own", () => {
  const bin = fileURLToPath(new URL("../../../../deploy/bin/tsswarm", import.meta.url));
  const run = (...words: readonly string[]): string =>
    spawnSync(bin, ["service", "create", ...words, "web"], {
      encoding: "utf8",
      env: { ...process.env, TSSWARM_HOST: "unix:///nowhere/tsswarmd.sock" },
    }).stderr;
  assert.match(run("--env-file", "/nowhere/env"), /^cannot read --env-file \/nowhere\/env: /);
  assert.match(run("--host", "db:10.0.0.1"), /^Cannot connect to the tsswarm daemon at unix:\/\/\/nowhere\//);
});
