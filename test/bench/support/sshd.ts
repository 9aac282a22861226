// Debian's OpenSSH server on a lab node, with keys that last as long as the lab.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir } from "node:fs/promises";
import { type Lab, labDir, labNodePaths } from "../../../deploy/lab/lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { cachePath } from "../../support/setup-cache.ts";
import { run } from "./run.ts";

/** Calls `body` with the command line of a client that logs in as root. */
export async function withSshd<T>(
  { lab, node }: { readonly lab: Lab; readonly node: string },
  body: (ssh: string) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const dir = `${labDir(lab.name)}/ssh`;
  await mkdir(dir, { mode: 0o700 });
  await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${dir}/key`], { env: process.env }, signal);
  // The package is only unpacked, so its user and its directory exist in a private mount namespace.
  const script = `cp /etc/passwd "$0/passwd" && echo sshd:x:65533:65534::/:/bin/false >> "$0/passwd" &&
    mount --bind "$0/passwd" /etc/passwd && mount -t tmpfs -o mode=755 none /run && mkdir /run/sshd && exec "$@"`;
  const options = [`HostKey=${dir}/key`, `AuthorizedKeysFile=${dir}/key.pub`, "StrictModes=no", "UsePAM=no"];
  const sshd = spawn(
    "nsenter",
    [
      ...[`--net=/run/netns/${labNodePaths(lab.name, node).netns}`, "unshare", "--mount", "sh", "-c", script, dir],
      ...[cachePath("sshd/usr/sbin/sshd"), "-D", "-e", "-f", "/dev/null", ...options.flatMap((each) => ["-o", each])],
    ],
    {
      env: {
        ...process.env,
        LD_LIBRARY_PATH: cachePath(`sshd/usr/lib/${process.arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu`),
      },
    },
  );
  const closed = once(sshd, "close");
  let log = "";
  sshd.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
  try {
    await eventually(
      () => log.includes("Server listening") || undefined,
      () => `sshd listens; it said: ${log}`,
    );
    const trust = "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null";
    return await body(`ssh -F /dev/null -i ${dir}/key -l root -o BatchMode=yes ${trust}`);
  } finally {
    sshd.kill("SIGKILL");
    await closed;
  }
}
