// A secret that outlives the node's keys. Managers store its hash, and a cluster that was restored to another root CA
// gives the node's ID only to whoever shows it. It is useless without a join token.

import { join } from "node:path";
import { writeAtomic } from "../../proto/base/durable.ts";
import { errorText } from "../../proto/base/errors.ts";
import { readTextIfExists } from "../../proto/base/optional-files.ts";
import { sha256Hex } from "../../proto/base/sha256.ts";
import { PRIVATE, REJOIN_SECRET } from "./files.ts";
import type { IdentityOptions } from "./identity.ts";

const SECRET_BYTES = 32;

/** Empty if the node has none. */
export async function readRejoinSecret(dir: string): Promise<string> {
  return (await readTextIfExists(join(dir, REJOIN_SECRET))) ?? "";
}

/** Creates the secret if there is none. Returns undefined if that fails, because a full disk must not stop the node. */
export async function rejoinHash({
  dir,
  logger,
  random,
}: Pick<IdentityOptions, "dir" | "logger" | "random">): Promise<string | undefined> {
  try {
    let secret = await readRejoinSecret(dir);
    if (secret === "") {
      secret = Buffer.from(random.bytes(SECRET_BYTES)).toString("hex");
      await writeAtomic(join(dir, REJOIN_SECRET), secret, PRIVATE);
    }
    return sha256Hex(secret);
  } catch (error) {
    logger.warn("failed to store the node's rejoin secret", { error: errorText(error) });
    return undefined;
  }
}
