// The worker thread that compares passwords with hashes. It responds with a boolean, or with the text of an error.

import { parentPort } from "node:worker_threads";
import { errorText } from "../../proto/base/errors.ts";
import { matchesHash } from "./hashes.ts";

parentPort?.on("message", ([password, hash]: [Uint8Array, string]) => {
  void matchesHash(Buffer.from(password), hash)
    .catch((error: unknown) => errorText(error))
    .then((result) => parentPort?.postMessage(result));
});
