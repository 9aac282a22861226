// Adds certificates to a running worker and removes them.

import { SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import { CERTIFICATE_LIST, type CertificateFile, DEFAULT_CERTIFICATE, listLine } from "../config/certificates.ts";
import type { Worker } from "./worker.ts";

type Step = readonly [command: string, success: RegExp];

/** Returns HAProxy's reason if it rejects the certificate. Throws if the worker does not respond. */
export function addCertificate(worker: Worker, file: CertificateFile): Promise<string | undefined> {
  return runSteps(worker, file, [
    [`new ssl cert ${file.path}`, /New empty certificate store|already exists/],
    ...contentSteps(file),
    [`add ssl crt-list ${CERTIFICATE_LIST} <<\n${listLine(file)}\n`, /Success!/],
  ]);
}

/** Updates it in place, because HAProxy cannot remove it. Takes only a certificate that HAProxy has accepted before. */
export async function setDefaultCertificate(worker: Worker, pem: string): Promise<void> {
  const file = { ...DEFAULT_CERTIFICATE, pem };
  const reason = await runSteps(worker, file, contentSteps(file));
  if (reason !== undefined)
    throw new SwarmError("Internal", withCause("HAProxy rejected the default certificate", reason));
}

function contentSteps({ path, pem }: CertificateFile): Step[] {
  return [
    [`set ssl cert ${path} <<\n${pem}`, /Transaction (?:created|updated)/],
    [`commit ssl cert ${path}`, /Success!/],
  ];
}

async function runSteps(worker: Worker, file: CertificateFile, steps: readonly Step[]): Promise<string | undefined> {
  const { path } = file;
  for (const [command, success] of steps) {
    const response = await worker.send(command);
    if (success.test(response)) continue;
    await worker.query([`abort ssl cert ${path}`, `del ssl cert ${path}`]);
    // An interrupted daemon can leave a transaction open, and only one may exist.
    const other = /ongoing transaction is about '([\w/.]+)'/.exec(response)?.[1];
    if (other !== undefined) await worker.query([`abort ssl cert ${other}`]);
    if (other !== undefined || response.trim() === "")
      throw unavailable(`HAProxy did not take the certificate for ${file.host}`);
    return response.replace(/\s+/g, " ").trim().slice(0, 300);
  }
  return undefined;
}

export async function removeCertificate(worker: Worker, path: string): Promise<void> {
  const response = await worker.query([`del ssl crt-list ${CERTIFICATE_LIST} ${path}`, `del ssl cert ${path}`]);
  if (!response.some((line) => line.includes("deleted in crtlist")))
    throw new SwarmError("Internal", withCause("HAProxy did not remove a certificate", response.join(" ").trim()));
}
