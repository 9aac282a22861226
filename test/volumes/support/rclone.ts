// The real rclone, from conda-forge, as an S3 server and as a volume plugin.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../cluster/support/timeouts.ts";
import { cachePath } from "../../support/setup-cache.ts";

export function rclonePath(): string {
  const path = cachePath("rclone/bin/rclone");
  assert.ok(existsSync(path), 'rclone is missing: install micromamba, and run "node deploy/setup.mjs volumes"');
  return path;
}

export interface S3Server {
  /** "http://127.0.0.1:41234" */
  readonly endpoint: string;
  readonly bucket: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly stop: () => Promise<void>;
}

export interface S3Options {
  /** Holds the buckets. */
  readonly dir: string;
  /** Defaults to a free port on loopback. */
  readonly address?: string;
  /** The name of the network namespace to listen in, such as a lab's switch. */
  readonly namespace?: string;
  readonly flags?: readonly string[];
}

/** Starts a server that has one bucket. */
export async function serveS3({ dir, address = "127.0.0.1:0", namespace, flags = [] }: S3Options): Promise<S3Server> {
  const login = { bucket: "backups", accessKeyId: "test-key", secretAccessKey: "test-secret-access-key" };
  mkdirSync(join(dir, login.bucket), { recursive: true });
  const [program = "", ...words] = [
    ...(namespace === undefined ? [] : ["nsenter", `--net=/run/netns/${namespace}`, "--"]),
    ...[rclonePath(), "serve", "s3", "--config", "/dev/null", "--addr", address, ...flags],
    ...["--auth-key", `${login.accessKeyId},${login.secretAccessKey}`, dir],
  ];
  const server = spawn(program, words, { stdio: ["ignore", "ignore", "pipe"], env: { PATH: process.env["PATH"] } });
  const closed = once(server, "close");
  const stop = async (): Promise<void> => {
    server.kill("SIGKILL");
    await closed;
  };
  let log = "";
  server.stderr.setEncoding("utf8").on("data", (text: string) => (log = (log + text).slice(-4_096)));
  try {
    const endpoint = await eventually(
      () => /Starting s3 server on \[?(https?:\/\/[^/\]]+)/.exec(log)?.[1],
      () => `rclone listens; it said: ${log}`,
    );
    return { ...login, endpoint, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
