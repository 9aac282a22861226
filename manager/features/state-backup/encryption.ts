// Encrypts backups with a passphrase. The format is a magic line, a salt, then the chunks of a plain backup, each
// length-prefixed and encrypted with AES-256-GCM under its sequence number. The plain backup's own trailer detects
// truncation.

import { scrypt } from "node:crypto";
import { invalid } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { ENCRYPTED_BACKUP_HEADER } from "../../../proto/model/encrypted-backup.ts";
import { BackupReader, lengthPrefix, invalidBackup } from "./format.ts";
import {
  KEY_BYTES,
  NONCE_PREFIX_BYTES,
  SALT_BYTES,
  type EncryptionKey,
  encrypt,
  secretKey,
  decrypt,
} from "../../persistence/replication/storage/encryption.ts";

const MAGIC = Buffer.from(ENCRYPTED_BACKUP_HEADER);
const VERSION = 1;
const CHUNK_BYTES_MAX = 1_048_576;
/** The scrypt cost of version 1: 64 MiB and a few tenths of a second per guess. */
const COST = { N: 65_536, r: 8, p: 2, maxmem: 134_217_728 };

/** Throws InvalidArgument without a passphrase. */
export async function* encryptBackup(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  passphrase: string,
  random: Random,
): AsyncGenerator<Uint8Array> {
  if (passphrase === "") throw invalid("a backup must be encrypted: use --passphrase-file");
  const salt = random.bytes(SALT_BYTES);
  const key = await deriveKey(passphrase, salt);
  yield Buffer.concat([MAGIC, Buffer.of(VERSION), salt]);
  let sequence = 0;
  for await (const bytes of chunks) {
    const sealed = encrypt(key, { bytes, header: MAGIC, sequence: sequence++ });
    yield Buffer.concat([lengthPrefix(sealed), sealed]);
  }
}

/**
 * Decrypts a backup, or passes it through if the passphrase is empty, because 0.4.0 wrote such backups. Throws
 * InvalidArgument if the passphrase does not fit the backup.
 */
export async function* decryptBackup(
  source: AsyncIterable<Uint8Array>,
  passphrase: string,
): AsyncGenerator<Uint8Array> {
  if (passphrase === "") {
    yield* source;
    return;
  }
  const input = new BackupReader(source);
  if (!(await input.take(MAGIC.length)).equals(MAGIC))
    throw invalidBackup("it is not encrypted; omit --passphrase-file");
  if ((await input.take(1))[0] !== VERSION)
    throw invalidBackup("it was encrypted by a newer version of tsswarm; use that version");
  const key = await deriveKey(passphrase, await input.take(SALT_BYTES));
  for (let sequence = 0; !(await input.isOver()); sequence += 1) {
    const bytes = await input.take(await input.length(CHUNK_BYTES_MAX));
    const plain = decrypt(key, { bytes, header: MAGIC, sequence });
    if (plain === undefined)
      throw invalidBackup(sequence === 0 ? "the passphrase is wrong or the backup is corrupt" : "it is corrupt");
    yield plain;
  }
}

function deriveKey(passphrase: string, salt: Uint8Array): Promise<EncryptionKey> {
  return new Promise((resolve, reject) => {
    scrypt(passphrase.normalize("NFC"), salt, KEY_BYTES, COST, (error, bytes) => {
      if (error === null) resolve({ id: 1, key: secretKey(bytes), noncePrefix: new Uint8Array(NONCE_PREFIX_BYTES) });
      else reject(error);
    });
  });
}
