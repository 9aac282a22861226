// The --acme-* flags of `swarm init` and `swarm update`.

import { type Command, Option } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { decodeLeniently } from "../../../proto/base/text-file.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { AcmeConfig, AcmeDns } from "../../../proto/gen/route-specs.ts";
import { ClusterSpec } from "../../../proto/gen/specs.ts";
import { checkAcmeDns } from "../../../proto/model/routes/acme-dns.ts";
import { ACME_CA_BYTES_MAX, checkAcme, checkEabKey } from "../../../proto/model/routes/acme.ts";
import { parseHost } from "../../../proto/model/routes/hosts.ts";
import { changeCluster } from "../../client/operations/swarm/change.ts";
import { type Context, warn } from "../context.ts";
import { collect } from "../options.ts";
import { readContent } from "../secrets/content.ts";

export interface AcmeOptions {
  readonly acmeEmail?: string;
  readonly acmeAgreeTos?: boolean;
  readonly acmeDirectory?: string;
  readonly acmeCa?: string;
  readonly acmeEabKid?: string;
  readonly acmeEabKeyFile?: string;
  readonly acmeDnsJob?: string;
  readonly acmeDnsDomain?: readonly string[];
  readonly acmeDnsResolver?: readonly string[];
  readonly acmeOff?: boolean;
}

export interface AcmeChange {
  readonly settings: Partial<AcmeConfig>;
  readonly dns: Partial<AcmeDns> | undefined;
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

/** The flags that a new cluster has no use for. */
export function addAcmeUpdateFlags(command: Command): Command {
  command
    .option("--acme-dns-job <service>", 'Job that sets and removes TXT records for DNS-01 ("" turns DNS-01 off)')
    .option("--acme-dns-domain <list>", 'Use DNS-01 only in these domains ("" for all)', collect)
    .option(
      "--acme-dns-resolver <list>",
      'Resolvers that find the name servers for DNS-01 ("" for the default)',
      collect,
    );
  const others = command.options.map((option) => option.attributeName()).filter((name) => name.startsWith("acme"));
  return command.addOption(
    new Option("--acme-off", "Stop obtaining and renewing certificates by ACME, and remove its settings").conflicts(
      others,
    ),
  );
}

/** Reads and checks the flags' files before anything is changed. Returns undefined without any flag. */
export async function readAcme(context: Context, options: AcmeOptions): Promise<AcmeChange | undefined> {
  if (!Object.keys(options).some((key) => key.startsWith("acme"))) return undefined;
  const dns = Object.keys(options).some((key) => key.startsWith("acmeDns")) ? readDns(options) : undefined;
  if (options.acmeOff === true) return { settings: AcmeConfig.create(), dns: AcmeDns.create() };
  const { acmeAgreeTos, acmeCa, acmeDirectory, acmeEabKeyFile, acmeEabKid, acmeEmail } = options;
  if (acmeEabKeyFile === undefined && (acmeEabKid ?? "") !== "")
    throw invalid("--acme-eab-kid requires --acme-eab-key-file");
  const read = async (path: string, what: string): Promise<string> =>
    decodeLeniently(await readContent(context, path, { what, bytesMax: ACME_CA_BYTES_MAX })).trim();
  const settings = {
    ...(acmeAgreeTos !== undefined && { agreeTos: acmeAgreeTos }),
    ...(acmeEmail !== undefined && { email: acmeEmail }),
    ...(acmeDirectory !== undefined && { directoryUrl: acmeDirectory }),
    ...(acmeCa !== undefined && { caPem: acmeCa === "" ? "" : await read(acmeCa, "CA file") }),
    ...(acmeEabKid !== undefined && { eabKeyId: acmeEabKid }),
  };
  checkAcme(AcmeConfig.create(settings));
  if (acmeEabKeyFile === undefined) return { settings, dns };
  const eabKey = await read(acmeEabKeyFile, "key file");
  checkEabKey(eabKey);
  return { settings, dns, eabKey };
}

function readDns({ acmeDnsDomain, acmeDnsJob, acmeDnsResolver }: AcmeOptions): Partial<AcmeDns> {
  const items = (values: readonly string[]): string[] => values.flatMap((value) => value.match(/[^\s,]+/g) ?? []);
  const dns = {
    ...(acmeDnsJob === "" && AcmeDns.create()),
    ...(acmeDnsJob !== undefined && { job: acmeDnsJob }),
    ...(acmeDnsDomain !== undefined && { domains: items(acmeDnsDomain).map(parseHost) }),
    ...(acmeDnsResolver !== undefined && { resolvers: items(acmeDnsResolver) }),
  };
  // The job may be stored already.
  checkAcmeDns({ ...AcmeDns.create({ job: "stored" }), ...dns });
  return dns;
}

export async function changeAcme(context: Context, change: AcmeChange | undefined): Promise<void> {
  if (change === undefined) return;
  const { after } = await changeCluster(context, ({ spec = ClusterSpec.create() }) => {
    const dns = { ...AcmeDns.create(), ...spec.acme?.dns, ...change.dns };
    checkAcmeDns(dns);
    const acme = { ...AcmeConfig.create(), ...spec.acme, ...change.settings, dns };
    return { spec: { ...spec, acme }, acmeEabKey: change.eabKey };
  });
  if (after.spec?.acme?.agreeTos === false)
    warn(
      context,
      asWarning("acme-terms", "ACME stays off until you agree to the CA's terms of service with --acme-agree-tos."),
    );
}
