// Reads the packages of an upgrade, and wraps each in a local image, which nodes fetch from each other.

import { Readable } from "node:stream";
import { invalid } from "../../../../proto/base/errors.ts";
import { TAR_END, memberBlocks } from "../../../../proto/base/tar-blocks.ts";
import type { PackageImage } from "../../../../proto/gen/maintenance.ts";
import { imageUpload } from "../../../../proto/rpc/image-upload.ts";
import { PACKAGE_REPOSITORY } from "../../../../proto/model/maintenance/state.ts";
import type { OperationClient } from "../../operation.ts";
import { type PackageFile, readExactPackage } from "../../package-file.ts";

/** Three formats and two architectures, of two versions. */
const FILES_MAX = 12;

export interface PackagePaths {
  readonly files: readonly string[];
  /** The installed packages, for nodes that have not kept theirs. */
  readonly previous?: readonly string[] | undefined;
}

export async function readPackages({
  files,
  previous = [],
}: PackagePaths): Promise<{ readonly version: string; readonly packages: readonly PackageFile[] }> {
  if (files.length === 0) throw invalid("specify the new package, or --status, --rollback or --finish");
  if (files.length + previous.length > FILES_MAX) throw invalid(`specify at most ${FILES_MAX} packages`);
  const packages: PackageFile[] = [];
  for (const path of [...files, ...previous]) {
    const file = await readExactPackage(path);
    const [first = file] = packages;
    const isNew = packages.length < files.length;
    if (isNew && file.version !== first.version)
      throw invalid(
        `${first.path} is ${first.version}, and ${path} is ${file.version}: specify one new version, and each installed package with --previous`,
      );
    if (!isNew && file.version === first.version)
      throw invalid(`--previous ${path} is the new version, ${file.version}: specify the package that is installed`);
    const twin = packages.find((other) => imageName(other) === imageName(file));
    if (twin !== undefined) throw invalid(`${twin.path} and ${path} are for the same hosts: specify only one`);
    packages.push(file);
  }
  return { version: packages[0]?.version ?? "", packages };
}

function imageName({ architecture, format, version }: PackageFile): string {
  return `${PACKAGE_REPOSITORY}:${version.replaceAll(/[+~]/g, "_")}-${format}-${architecture}`;
}

export function packageImage({ architecture, format, sha256, version }: PackageFile, imageId: string): PackageImage {
  return { info: { architecture, format, version }, imageId, sha256 };
}

export async function uploadPackage(client: OperationClient, file: PackageFile): Promise<PackageImage> {
  const header = { reference: imageName(file), changes: [], message: "", platform: `linux/${file.architecture}` };
  const tar = Readable.from([...memberBlocks({ path: "package", data: file.content }), TAR_END]);
  const local = await client.local();
  const steps = await Array.fromAsync(local.importImage(imageUpload(header, tar), { signal: client.signal }));
  return packageImage(file, steps.at(-1)?.imageId ?? "");
}
