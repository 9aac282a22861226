// Adds certificates to a running worker and removes them.

import { SwarmError } from "../../../proto/base/errors.ts";
import { CERTIFICATE_LIST, type CertificateFile, listLine } from "../config/certificates.ts";
import type { Worker } from "./worker.ts";

/** Returns HAProxy's reason if it rejects the certificate. Throws if the worker does not respond. */
export async function addCertificate(worker: Worker, file: CertificateFile): Promise<string | undefined> {
  const { path, pem } = file;
  const steps: readonly (readonly [string, RegExp])[] = [
    [`new ssl cert ${path}`, /New empty certificate store|already exists/],
    [`set ssl cert ${path} <<\n${pem}`, /Transaction (?:created|updated)/],
    [`commit ssl cert ${path}`, /Success!/],
    [`add ssl crt-list ${CERTIFICATE_LIST} <<\n${listLine(file)}\n`, /Success!/],
  ];
  for (const [command, success] of steps) {
    const response = await worker.send(command);
    if (success.test(response)) continue;
    await worker.query([`abort ssl cert ${path}`, `del ssl cert ${path}`]);
    // An interrupted daemon can leave a transaction open, and only one may exist.
    const other = /ongoing transaction is about '([\w/.]+)'/.exec(response)?.[1];
    if (other !== undefined) await worker.query([`abort ssl cert ${other}`]);
    if (other !== undefined || response.trim() === "")
      throw new SwarmError("Unavailable", `HAProxy did not take the certificate for ${file.host}`);
    return response.replace(/\s+/g, " ").trim().slice(0, 300);
  }
  return undefined;
}

export async function removeCertificate(worker: Worker, path: string): Promise<void> {
  const response = await worker.query([`del ssl crt-list ${CERTIFICATE_LIST} ${path}`, `del ssl cert ${path}`]);
  if (!response.some((line) => line.includes("deleted in crtlist")))
    throw new SwarmError("Internal", `HAProxy did not remove a certificate: ${response.join(" ").trim()}`);
}
