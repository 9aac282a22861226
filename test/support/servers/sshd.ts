// Debian's OpenSSH server, as deploy/setup.mjs unpacks it.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { eventually } from "../../cluster/support/timeouts.ts";
import { cachePath } from "../setup-cache.ts";

export interface SshdOptions {
  readonly dir: string;
  /** Such as "Port=22". */
  readonly options: readonly string[];
  /** The name of the network namespace to listen in. */
  readonly namespace?: string | undefined;
}

/** Returns the function that stops it. */
export async function startSshd({ dir, namespace, options }: SshdOptions): Promise<() => Promise<void>> {
  // The package is only unpacked, so its user and its directory exist in a private mount namespace.
  const script = `cp /etc/passwd "$0/passwd" && echo sshd:x:65533:65534::/:/bin/false >> "$0/passwd" &&
    mount --bind "$0/passwd" /etc/passwd && mount -t tmpfs -o mode=755 none /run && mkdir /run/sshd && exec "$@"`;
  const [program = "", ...words] = [
    ...(namespace === undefined ? [] : ["nsenter", `--net=/run/netns/${namespace}`]),
    ...["unshare", "--mount", "sh", "-c", script, dir, cachePath("sshd/usr/sbin/sshd"), "-D", "-e", "-f", "/dev/null"],
    ...[...options, "StrictModes=no", "UsePAM=no"].flatMap((each) => ["-o", each]),
  ];
  const libraries = cachePath(`sshd/usr/lib/${process.arch === "x64" ? "x86_64" : "aarch64"}-linux-gnu`);
  const sshd = spawn(program, words, { env: { ...process.env, LD_LIBRARY_PATH: libraries } });
  const exited = once(sshd, "exit");
  const stop = async (): Promise<void> => {
    sshd.kill("SIGKILL");
    await exited;
    sshd.stderr.destroy();
  };
  let log = "";
  sshd.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
  try {
    await eventually(
      () => log.includes("Server listening") || undefined,
      () => `sshd listens; it said: ${log}`,
    );
  } catch (error) {
    await stop();
    throw error;
  }
  return stop;
}
