// The --acme-* flags of `swarm init` and `swarm update`.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { asUtf8 } from "../../../proto/base/text-file.ts";
import { AcmeConfig } from "../../../proto/gen/route-specs.ts";
import { ClusterSpec } from "../../../proto/gen/specs.ts";
import { ACME_CA_BYTES_MAX, checkAcme, checkEabKey } from "../../../proto/model/routes/acme.ts";
import { ROUTER_SETTINGS } from "../../../proto/model/routes/features.ts";
import { type Context, warn } from "../context.ts";
import { checkDaemonSupports } from "../daemon-feature.ts";
import { retryOnConflict } from "../retry-conflict.ts";
import { readContent } from "../secrets/content.ts";

export interface AcmeOptions {
  readonly acmeEmail?: string;
  readonly acmeAgreeTos?: boolean;
  readonly acmeDirectory?: string;
  readonly acmeCa?: string;
  readonly acmeEabKid?: string;
  readonly acmeEabKeyFile?: string;
  readonly acmeOff?: boolean;
}

export interface AcmeChange {
  readonly settings: Partial<AcmeConfig>;
  readonly eabKey?: string;
}

export function addAcmeFlags(command: Command): Command {
  return command
    .option("--acme-agree-tos", "Agree to the CA's terms of service, and obtain certificates for routes from it")
    .option("--acme-email <string>", "Contact address of the ACME account")
    .option("--acme-directory <url>", "Directory URL of the ACME CA (default Let's Encrypt)")
    .option("--acme-ca <file>", 'CA certificates to trust for the directory ("" removes them)')
    .option("--acme-eab-kid <string>", 'Key ID for external account binding ("" removes it)')
    .option("--acme-eab-key-file <file>", 'Read the HMAC key for external account binding from a file ("-" for STDIN)');
}

export function addAcmeOff(command: Command): Command {
  const others = ["acmeAgreeTos", "acmeEmail", "acmeDirectory", "acmeCa", "acmeEabKid", "acmeEabKeyFile"];
  return command.addOption(
    new Option("--acme-off", "Stop obtaining and renewing certificates by ACME, and remove its settings").conflicts(
      others,
    ),
  );
}

/** Reads and checks the flags' files before anything is changed. Returns undefined without any flag. */
export async function readAcme(context: Context, options: AcmeOptions): Promise<AcmeChange | undefined> {
  if (!Object.keys(options).some((key) => key.startsWith("acme"))) return undefined;
  await checkDaemonSupports(context, ROUTER_SETTINGS);
  if (options.acmeOff === true) return { settings: AcmeConfig.create() };
  const { acmeAgreeTos, acmeCa, acmeDirectory, acmeEabKeyFile, acmeEabKid, acmeEmail } = options;
  if (acmeEabKeyFile === undefined && (acmeEabKid ?? "") !== "")
    throw invalid("--acme-eab-kid requires --acme-eab-key-file");
  const read = async (path: string, what: string): Promise<string> =>
    asUtf8(await readContent(context, path, { what, bytesMax: ACME_CA_BYTES_MAX }))
      .toString()
      .trim();
  const settings = {
    ...(acmeAgreeTos !== undefined && { agreeTos: acmeAgreeTos }),
    ...(acmeEmail !== undefined && { email: acmeEmail }),
    ...(acmeDirectory !== undefined && { directoryUrl: acmeDirectory }),
    ...(acmeCa !== undefined && { caPem: acmeCa === "" ? "" : await read(acmeCa, "CA file") }),
    ...(acmeEabKid !== undefined && { eabKeyId: acmeEabKid }),
  };
  checkAcme(AcmeConfig.create(settings));
  if (acmeEabKeyFile === undefined) return { settings };
  const eabKey = await read(acmeEabKeyFile, "key file");
  checkEabKey(eabKey);
  return { settings, eabKey };
}

export async function changeAcme(context: Context, change: AcmeChange | undefined): Promise<void> {
  if (change === undefined) return;
  const { signal } = context;
  const control = await context.control();
  const { spec: after } = await retryOnConflict(async () => {
    const { meta, spec = ClusterSpec.create() } = await control.getCluster({}, { signal });
    const acme = AcmeConfig.create({ ...spec.acme, ...change.settings });
    const request = { version: meta?.version ?? 0, spec: { ...spec, acme }, acmeEabKey: change.eabKey };
    return control.updateCluster({ ...request, rotateWorkerToken: false, rotateManagerToken: false }, { signal });
  });
  if (after?.acme?.agreeTos === false)
    warn(context, "ACME stays off until you agree to the CA's terms of service with --acme-agree-tos.");
}
