// Turns a selection into addresses and credentials.

import { join } from "node:path";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { readBounded } from "../small-files.ts";
import { decodeLeniently } from "../../../proto/base/text-file.ts";
import { parseEndpoint } from "./endpoint.ts";
import { type StoredContext, checkCredentials, parseContext } from "./parse.ts";
import { DATA_VARIABLE, type Selection, type Target, hasTlsFlags } from "./selection.ts";
import { readContext } from "./store.ts";

/** Throws NotFound or InvalidArgument. */
export function resolveSelection(selection: Selection, target: Target): StoredContext {
  if (selection.kind === "context") return readContext(target.env, selection.name);
  if (selection.kind === "data") return parseContext(Buffer.from(selection.text), DATA_VARIABLE);
  const { host } = selection;
  if (parseEndpoint(host).kind !== "tcp") return { version: 1, endpoints: [host] };
  if (!hasTlsFlags(target))
    throw invalid(
      `${host} needs a client certificate: use a context, or --tlsverify with --tlscacert, --tlscert and --tlskey`,
    );
  const { env, tlscacert, tlscert, tlskey } = target;
  const dir =
    env["DOCKER_CERT_PATH"] ?? env["DOCKER_CONFIG"] ?? join(env["HOME"] ?? env["USERPROFILE"] ?? "/", ".docker");
  const read = (path: string | undefined, name: string): string =>
    decodeLeniently(readBounded(path ?? join(dir, name)));
  try {
    const files = { ca: read(tlscacert, "ca.pem"), cert: read(tlscert, "cert.pem"), key: read(tlskey, "key.pem") };
    return { version: 1, endpoints: [host], tls: checkCredentials(files) };
  } catch (error) {
    throw invalid(`invalid --tlscacert, --tlscert or --tlskey: ${errorText(error)}`);
  }
}
