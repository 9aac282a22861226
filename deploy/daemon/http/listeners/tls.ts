// Mutual TLS for the Docker API, using the operator's certificates. Cluster certificates are not accepted.

import { X509Certificate, createPrivateKey } from "node:crypto";
import { type Server, createServer } from "node:tls";
import { SwarmError, errorText } from "../../../../proto/base/errors.ts";
import { readSmallFile } from "../../../../proto/base/small-file.ts";
import type { ApiOptions } from "./options.ts";

const HANDSHAKE_MS = 30_000;

/** The returned server does not listen. The caller passes connections to it. Throws InvalidArgument naming the flag. */
export async function openTls(files: NonNullable<ApiOptions["tls"]>): Promise<Server> {
  const read = async (flag: keyof typeof files): Promise<string> => {
    try {
      const pem = (await readSmallFile(files[flag])).replace(/^\uFEFF/, "");
      if (flag === "tlskey") createPrivateKey({ key: pem, passphrase: "" });
      else new X509Certificate(pem);
      return pem;
    } catch (error) {
      const wanted = flag === "tlskey" ? "a key without a passphrase" : "a certificate";
      const message = `--${flag} ${files[flag]} must be ${wanted} in PEM format: ${errorText(error)}`;
      throw new SwarmError("InvalidArgument", message, { cause: error });
    }
  };
  const [ca, cert, key] = [await read("tlscacert"), await read("tlscert"), await read("tlskey")];
  if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
    throw new SwarmError("InvalidArgument", `--tlskey ${files.tlskey} does not match --tlscert ${files.tlscert}`);
  return createServer({ ca, cert, key, requestCert: true, rejectUnauthorized: true, handshakeTimeout: HANDSHAKE_MS });
}
