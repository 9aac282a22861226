// Runs Debian's journald and rsyslog in the current mount namespace, which must be private and have its own /run.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { cachePath } from "../../support/setup-cache.ts";
import { untilPasses } from "../../support/time/until-passes.ts";

const ROOT = cachePath("log-collectors");
const LIBRARIES = globSync(`${ROOT}/{usr/,}lib/*-linux-gnu{,/systemd}`);
const ENV = { ...process.env, LD_LIBRARY_PATH: LIBRARIES.join(":") };

export interface Running {
  readonly process: ChildProcess;
  stop(): Promise<void>;
}

function program(name: string): string {
  const [path] = globSync(`${ROOT}/{usr/,}{bin,sbin,lib/systemd}/${name}`);
  if (path === undefined) throw new Error(`${name} is missing: run node deploy/setup.mjs docker`);
  return path;
}

async function start(name: string, args: readonly string[], socket: string): Promise<Running> {
  const child = spawn(program(name), args, { env: ENV, stdio: ["ignore", "ignore", "inherit"] });
  const exited = once(child, "exit");
  await untilPasses(() => {
    if (!existsSync(socket)) throw new Error(`${name} did not create ${socket}`);
  });
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
  };
  return { process: child, stop };
}

export function startJournald(): Promise<Running> {
  mkdirSync("/run/systemd/journald.conf.d", { recursive: true });
  const settings = "[Journal]\nStorage=volatile\nRuntimeMaxUse=256M\nReadKMsg=no\nAudit=\nRateLimitBurst=0\n";
  writeFileSync("/run/systemd/journald.conf.d/test.conf", settings);
  return start("systemd-journald", [], "/run/systemd/journal/socket");
}

/** The entries that have this FIELD=VALUE. */
export async function journalEntries(match: string): Promise<Record<string, unknown>[]> {
  const args = ["--directory=/run/log/journal", "--all", "--output=json", match];
  const { stdout } = await promisify(execFile)(program("journalctl"), args, {
    env: ENV,
    encoding: "utf8",
    maxBuffer: 2 ** 28,
  });
  return stdout
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

export interface Rsyslog extends Running {
  readonly socket: string;
  /** Each message as "facility.severity program: text | raw message". */
  received(): string[];
}

/** It also listens on port 514 of the loopback address, so the network namespace must be private too. */
export async function startRsyslog(dir: string): Promise<Rsyslog> {
  const [socket = "", output = "", config = ""] = ["log", "received", "rsyslog.conf"].map((name) => join(dir, name));
  writeFileSync(
    config,
    `module(load="imuxsock" SysSock.Use="off") module(load="imudp") module(load="imtcp")
    input(type="imudp" address="127.0.0.1" port="514") input(type="imtcp" address="127.0.0.1" port="514")
    input(type="imuxsock" socket="${socket}" UseSpecialParser="off" ParseHostname="on")
    template(name="t" type="string" string="%pri-text% %app-name%:%msg:::sp-if-no-1st-sp%%msg% | %rawmsg%\\n")
    action(type="omfile" file="${output}" template="t")`,
  );
  const modules = globSync(`${ROOT}/usr/lib/*/rsyslog`).join(":");
  const running = await start("rsyslogd", ["-n", "-iNONE", "-f", config, "-M", modules], socket);
  const received = (): string[] => (existsSync(output) ? readFileSync(output, "utf8").trimEnd().split("\n") : []);
  return { ...running, socket, received };
}
