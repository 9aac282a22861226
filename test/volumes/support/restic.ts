// The restic wrapper on a temporary directory, and plain restic to check its work.

import { execFile } from "node:child_process";
import { createCipheriv, createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { resticRepositories } from "../../../agent/volume/restic/repositories.ts";
import { Restic, type ResticOptions } from "../../../agent/volume/restic/restic.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import type { Repositories } from "../../../proto/model/volume/repository.ts";

export const PASSPHRASE = "correct horse battery staple";

export interface ResticRig {
  readonly dir: string;
  readonly restic: Restic;
  readonly repositories: Repositories;
  /** An empty directory. */
  readonly location: BackupRepository;
  /** Runs plain restic on `location` with the passphrase. */
  readonly plain: (...args: string[]) => Promise<string>;
  readonly plainEnv: NodeJS.ProcessEnv;
}

export function resticRig(t: TestContext, options: Partial<ResticOptions> = {}): ResticRig {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-restic-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const url = join(dir, "repository");
  mkdirSync(url);
  const defaults = { dir: join(dir, "restic"), environment: {}, clock: systemClock, random: systemRandom };
  const restic = new Restic({ ...defaults, ...options });
  const env = { PATH: process.env["PATH"], HOME: dir, RESTIC_REPOSITORY: url, RESTIC_PASSWORD: PASSPHRASE };
  return {
    dir,
    restic,
    repositories: resticRepositories(restic),
    location: BackupRepository.create({ url }),
    plain: async (...args) => (await promisify(execFile)("restic", args, { env })).stdout,
    plainEnv: env,
  };
}

/** Leaves an exclusive lock as a killed restic would, and returns its path. */
export function writeLock(url: string, masterKeyJson: string, atMs: number): string {
  const lock = { time: new Date(atMs).toISOString(), exclusive: true, hostname: "dead", pid: 2 };
  return writeEncrypted(join(url, "locks"), lock, masterKeyJson);
}

/** Writes a file in restic's documented format, and returns its path. */
export function writeEncrypted(dir: string, value: object, masterKeyJson: string): string {
  const { encrypt, mac } = JSON.parse(masterKeyJson) as { encrypt: string; mac: { k: string; r: string } };
  const nonce = Buffer.alloc(16, 7);
  const data = createCipheriv("aes-256-ctr", Buffer.from(encrypt, "base64"), nonce).update(JSON.stringify(value));
  const pad = createCipheriv("aes-128-ecb", Buffer.from(mac.k, "base64"), null).update(nonce);
  const tag = poly1305(data, { r: Buffer.from(mac.r, "base64"), pad });
  const file = Buffer.concat([nonce, data, tag]);
  const path = join(dir, createHash("sha256").update(file).digest("hex"));
  writeFileSync(path, file);
  return path;
}

/** As in RFC 8439. Node offers it only together with ChaCha20. */
function poly1305(data: Buffer, key: { readonly r: Buffer; readonly pad: Buffer }): Buffer {
  const numberOf = (bytes: Iterable<number>): bigint =>
    [...bytes].reduceRight((n, byte) => n * 256n + BigInt(byte), 0n);
  const r = numberOf(key.r) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  let sum = 0n;
  for (let at = 0; at < data.length; at += 16)
    sum = ((sum + numberOf([...data.subarray(at, at + 16), 1])) * r) % (2n ** 130n - 5n);
  sum += numberOf(key.pad);
  return Buffer.from(Array.from({ length: 16 }, (_, index) => Number((sum >> BigInt(8 * index)) & 255n)));
}
