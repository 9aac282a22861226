// Validates backup destinations and schedules. Errors never show a location or a credential, which may hold a secret.

import { cleanPath } from "../../../proto/base/path.ts";
import type { BackupRepository, BackupSchedule, PreCommand } from "../../../proto/gen/backup-specs.ts";
import { BACKUP_CREDENTIAL, CA_BUNDLE } from "../../../proto/base/size-limits.ts";
import { KEEP_MAX, KEEP_RULES, nextBackupAtMs } from "../../../proto/model/volume/backup-schedule.ts";
import { isSameSchedule } from "../../../proto/model/volume/schedule-warnings.ts";
import { isSftp, sftpSettingsOf } from "../../../proto/model/volume/sftp.ts";
import { type Field, checkList, checkNumber, checkText, fieldError, invalidField } from "./fields.ts";
import { checkServiceTests } from "./restore-tests.ts";

const SCHEDULES_MAX = 32;
const TEXT_MAX = 1_024;
const COMMAND_CHARS_MAX = 2_048;
const COMMAND_MS_MAX = 86_400_000;
const NAME = /^[a-zA-Z0-9][\w.-]{0,62}$/;
const BUCKET_URL = /^s3:https?:\/\/[\w.:[\]-]+\/[\w.-]+(\/[^\s?#]*)?$/;

export function checkBackupSchedules(schedules: Field<readonly BackupSchedule[]>): void {
  checkList(schedules, SCHEDULES_MAX, checkBackupSchedule);
  checkServiceTests(schedules);
  checkCommandsRun(schedules);
}

/** Schedules with the same times share an ID and a backup, which runs at most one command. */
function checkCommandsRun({ path, value }: Field<readonly BackupSchedule[]>): void {
  const repeated = value.find(
    (each) => each.preCommand !== undefined && value.filter((other) => isSameSchedule(each, other)).length > 1,
  );
  if (repeated !== undefined)
    throw fieldError(
      path,
      `volume ${repeated.volume} has the backup schedule "${repeated.cron}" to ${repeated.destination} twice, with a pre-backup command: merge the two, or give them different times`,
    );
}

export function checkBackupSchedule({ path, value }: Field<BackupSchedule>): void {
  checkText({ path: `${path}.volume`, value: value.volume }, TEXT_MAX);
  checkDestinationName(value.destination);
  checkText({ path: `${path}.time_zone`, value: value.timeZone ?? "" }, TEXT_MAX);
  nextBackupAtMs(value, 0);
  for (const rule of KEEP_RULES)
    checkNumber({ path: `${path}.keep.${rule}`, value: value.keep?.[rule] ?? 0 }, { min: 0, max: KEEP_MAX });
  if (value.preCommand !== undefined) checkPreCommand({ path: `${path}.pre_command`, value: value.preCommand }, value);
}

function checkPreCommand({ path, value }: Field<PreCommand>, { volume }: BackupSchedule): void {
  const { args, service, timeoutMs } = value;
  if (volume === "") throw fieldError(path, "the cluster's state has no task to run a pre-backup command in");
  if ((args[0] ?? "") === "") throw fieldError(path, "the pre-backup command is empty");
  checkText({ path, value: args.join(" ") }, COMMAND_CHARS_MAX);
  checkText({ path: `${path}_service`, value: service }, TEXT_MAX);
  if (timeoutMs < 0 || timeoutMs > COMMAND_MS_MAX)
    throw fieldError(path, "the pre-backup command's timeout must be between 0 and 24h");
}

export function checkDestinationName(name: string): void {
  if (!NAME.test(name))
    throw invalidField({ path: "destination", value: name }, "it must be 1 to 63 letters, digits, '.', '_' and '-'");
}

export function checkDestination(destination: {
  readonly name: string;
  readonly passphrase: string;
  readonly repository: BackupRepository;
}): void {
  const { name, passphrase, repository } = destination;
  const { accessKeyId, caPem, region, secretAccessKey, url } = repository;
  checkDestinationName(name);
  for (const [path, text] of Object.entries({ location: url, accessKeyId, secretAccessKey, region }))
    if (text.length > BACKUP_CREDENTIAL.max || /\p{Cc}/u.test(text))
      throw fieldError(path, `${path} must be one line of at most ${BACKUP_CREDENTIAL.max} characters`);
  if (passphrase.trim() === "") throw fieldError("passphrase", "a passphrase is required: use --passphrase-file");
  // restic trims a password that it reads from a file, so the operator could not open the repository with that file.
  if (passphrase.length > BACKUP_CREDENTIAL.max || /\p{Cc}/u.test(passphrase) || passphrase !== passphrase.trim())
    throw fieldError(
      "passphrase",
      `the passphrase must be one line of at most ${BACKUP_CREDENTIAL.max} characters, without spaces around it`,
    );
  if (caPem.length > CA_BUNDLE.max || caPem.includes("PRIVATE KEY"))
    throw fieldError("caPem", `the CA file must contain only certificates, and at most ${CA_BUNDLE.max / 1_024} KiB`);
  if (isSftp(repository)) {
    sftpSettingsOf(repository);
    if (`${accessKeyId}${secretAccessKey}${region}${caPem}` !== "")
      throw fieldError("location", "an SFTP location takes no access key, region or CA");
  } else if (repository.ssh !== undefined)
    throw fieldError("location", "--ssh-key-file and --host-key need a location of the form sftp://USER@HOST/PATH");
  else if (url.startsWith("/")) {
    if (url === "/" || cleanPath(url) !== url)
      throw fieldError("location", 'the directory must not be "/" or contain ".."');
    if (`${accessKeyId}${secretAccessKey}${region}${caPem}` !== "")
      throw fieldError("location", "a directory takes no access key, region or CA");
  } else if (!BUCKET_URL.test(url))
    throw fieldError("location", "the location must be s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or an absolute path");
  else if (accessKeyId === "" || secretAccessKey === "")
    throw fieldError("accessKeyId", "a bucket needs credentials: use --access-key-id and --secret-access-key-file");
}
