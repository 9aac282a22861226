// Scans the Debian package's or the archive's bill of materials with Grype, and exits with 1 on a finding.
//
//     node deploy/packaging/scan.ts FILE

import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Component, formatSbom, readSbom } from "./sbom.ts";

const CONFIG = join(import.meta.dirname, "grype.yaml");
const SCAN_MS_MAX = 1_200_000;
const REPORT_BYTES_MAX = 256 * 2 ** 20;

/** A scanner is silent about what it does not recognize, so it must first report these versions. */
const VULNERABLE: Readonly<Record<string, string>> = {
  "@grpc/grpc-js": "1.8.0",
  node: "20.0.0",
  haproxy: "2.2.0-1",
  openssl: "3.0.0-1",
  busybox: "1:1.22.0-1",
};

interface Match {
  readonly artifact: { readonly name: string; readonly version: string };
  readonly vulnerability: { readonly id: string; readonly severity: string };
}

function scan(components: readonly Component[]): readonly Match[] {
  using dir = mkdtempDisposableSync(join(tmpdir(), "tsswarm-scan-"));
  const file = join(dir.path, "sbom.json");
  writeFileSync(file, formatSbom("tsswarm", components));
  const report = execFileSync("grype", ["--config", CONFIG, "--output", "json", `sbom:${file}`], {
    encoding: "utf8",
    timeout: SCAN_MS_MAX,
    maxBuffer: REPORT_BYTES_MAX,
  });
  return (JSON.parse(report) as { readonly matches: readonly Match[] }).matches;
}

function downgraded(component: Component): Component {
  const { cpe, name, purl } = component;
  const version = VULNERABLE[name] ?? component.version;
  return {
    ...component,
    version,
    purl: purl.replace(/@[^?]+/, `@${encodeURIComponent(version)}`),
    ...(cpe && { cpe: cpe.replace(component.version, version) }),
  };
}

const [path] = process.argv.slice(2);
if (path === undefined) {
  console.error("usage: node deploy/packaging/scan.ts FILE");
  process.exit(2);
}
const shipped = readSbom(path);
const recognized = scan(shipped.map(downgraded)).map(({ artifact }) => artifact.name);
const problems = [
  ...Object.keys(VULNERABLE)
    .filter((name) => !recognized.includes(name))
    .map((name) => `the scan would miss a vulnerable ${name}: check its entry in ${path}`),
  ...scan(shipped).map(
    ({ artifact, vulnerability }) =>
      `${artifact.name} ${artifact.version}: ${vulnerability.id} (${vulnerability.severity})`,
  ),
];
console.log(problems.join("\n") || `no fixable vulnerability in ${shipped.length} components`);
process.exitCode = problems.length > 0 ? 1 : 0;
