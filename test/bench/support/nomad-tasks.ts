// The peer of `tasks`: times one job on Nomad's development agent with dockerd 28.5. It runs in private namespaces.
// Nomad keeps its state in memory, collects no logs and gives its containers no network, all of which favor it.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../proto/base/clock.ts";
import { startDockerd } from "../../docker/support/dockerd.ts";
import { cachePath } from "../../support/setup-cache.ts";
import { printRows } from "./own-namespaces.ts";

const POLL_MS = 200;
const WAIT_MS_MAX = 1_800_000;
const READY_MS_MAX = 60_000;
/** Hides the host's cgroups, in which Nomad would leave its own. */
const APART = ["--pid", "--mount-proc", "--kill-child", "sh", "-c", 'mount -t tmpfs none /sys/fs/cgroup && exec "$@"'];
const count = Number(process.argv[2]);

function configOf(socket: string): string {
  return `
disable_update_check = true
log_level = "error"
consul {
  auto_advertise = false
  server_auto_join = false
  client_auto_join = false
}
client {
  cpu_total_compute = 100000
  memory_total_mb = 100000
  gc_max_allocs = ${2 * count}
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist" = "docker"
  }
}
plugin "docker" {
  config {
    endpoint = "unix://${socket}"
    disable_log_collection = true
  }
}`;
}

const TASK = {
  Name: "web",
  Driver: "docker",
  Config: { image: "tsswarm/demo:1", network_mode: "none" },
  Resources: { CPU: 10, MemoryMB: 32 },
  LogConfig: { Disabled: true, MaxFiles: 1, MaxFileSizeMB: 1 },
};
const GROUP = { Name: "web", Count: count, EphemeralDisk: { SizeMB: 10 }, Tasks: [TASK] };

async function call<T>(path: string, init: RequestInit): Promise<T> {
  const response = await fetch(`http://127.0.0.1:4646/v1/${path}`, init);
  if (!response.ok) throw new Error(`Nomad's ${path}: ${await response.text()}`);
  return (await response.json()) as T;
}

async function timeJob(outer: AbortSignal): Promise<number> {
  const ready = AbortSignal.any([outer, AbortSignal.timeout(READY_MS_MAX)]);
  type Nodes = { Status: string; Drivers: { docker?: { Healthy: boolean } } }[];
  // It refuses connections until it has started.
  const nodes = (): Promise<Nodes> => call<Nodes>("nodes", { signal: ready }).catch(() => []);
  while (!(await nodes()).some(({ Drivers, Status }) => Status === "ready" && Drivers.docker?.Healthy === true))
    await systemClock.sleep(POLL_MS, ready);
  const signal = AbortSignal.any([outer, AbortSignal.timeout(WAIT_MS_MAX)]);
  const body = JSON.stringify({ Job: { ID: "web", Datacenters: ["dc1"], TaskGroups: [GROUP] } });
  const startedMs = systemClock.monotonicMs();
  await call("jobs", { method: "POST", body, signal });
  for (;;) {
    type Summary = { Summary: { web: Record<"Running" | "Failed", number> } };
    const { Failed, Running } = (await call<Summary>("job/web/summary", { signal })).Summary.web;
    if (Failed > 0) throw new Error(`${Failed} of Nomad's tasks have failed`);
    if (Running === count) return systemClock.monotonicMs() - startedMs;
    await systemClock.sleep(POLL_MS, signal);
  }
}

await printRows(async (dir, signal) => {
  execFileSync("ip", ["link", "set", "lo", "up"]);
  const dockerd = await startDockerd();
  const config = join(dir, "nomad.hcl");
  writeFileSync(config, configOf(dockerd.socket));
  const agent = [cachePath("nomad/bin/nomad"), "agent", "-dev", "-config", config, "-data-dir", join(dir, "data")];
  const nomad = spawn("unshare", [...APART, "sh", ...agent], { stdio: ["ignore", "ignore", "inherit"] });
  const closed = once(nomad, "close");
  try {
    return [{ what: "Nomad", unit: "ms", ours: await timeJob(signal), runs: 1 }];
  } finally {
    nomad.kill("SIGKILL");
    await closed;
    await dockerd.stop();
  }
});
