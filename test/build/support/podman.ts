// Runs Debian's podman or buildah with private storage and no network, leaving nothing outside its directory.

import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { toolEnvironment, toolPath } from "../../support/registry/tools.ts";

const RUN_MS_MAX = 120_000;
/** The tools keep locks and caches in these directories regardless of configuration. */
const APART = 'for dir in /run /var/lib /dev/shm; do mount -t tmpfs own $dir || exit; done; exec "$@"';

/** Returns the tool's output. Rejects with its error output if it fails. */
export async function containersTool(
  name: "podman" | "buildah",
  dir: string,
  [verb = "", ...words]: readonly string[],
): Promise<string> {
  mkdirSync(dir, { recursive: true });
  const policy = join(dir, "policy.json");
  writeFileSync(policy, JSON.stringify({ default: [{ type: "insecureAcceptAnything" }] }));
  const settings = join(dir, "containers.conf");
  writeFileSync(settings, '[network]\nnetwork_config_dir = "/run/networks"\n');
  const storage = [`--root=${join(dir, "root")}`, "--runroot=/run/storage", "--storage-driver=overlay"];
  const runtime = [
    `--conmon=${toolPath("conmon")}`,
    `--runtime=${toolPath("runc")}`,
    "--cgroup-manager=cgroupfs",
    "--events-backend=none",
  ];
  const command = [
    toolPath(name),
    ...storage,
    ...(name === "podman" ? runtime : []),
    verb,
    `--signature-policy=${policy}`,
    ...words,
  ];
  const options = { env: { ...toolEnvironment(), TMPDIR: dir, CONTAINERS_CONF: settings }, timeout: RUN_MS_MAX };
  return (await promisify(execFile)("unshare", ["--net", "--mount", "sh", "-c", APART, "sh", ...command], options))
    .stdout;
}
