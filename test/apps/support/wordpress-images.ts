// Images of Debian's Apache, with and without WordPress, and of MariaDB. None has a setting for the router.

import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TarMember } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { accountFiles, file, programFiles, unpackedDir } from "../../stateful/support/debian-image.ts";

const MODULES = ["mpm_prefork", "authz_core", "alias", "dir", "mime"];
const EXTENSIONS = ["mysqlnd", "mysqli", "ctype", "iconv", "tokenizer"];
const PHP = "usr/lib/apache2/modules/libphp8.2.so";
const WORDPRESS = "usr/share/wordpress";
const CONTENT = "var/lib/wordpress/wp-content";

const APACHE = `${MODULES.map((name) => `LoadModule ${name}_module /usr/lib/apache2/modules/mod_${name}.so`).join("\n")}
LoadModule php_module /${PHP}
Listen 80
ServerName localhost
User www-data
Group www-data
PidFile /tmp/apache.pid
DefaultRuntimeDir /tmp
ErrorLog "|/bin/cat"
TypesConfig /etc/mime.types
DirectoryIndex index.php
AddHandler application/x-httpd-php .php
`;

const PHP_INI = `${EXTENSIONS.map((name) => `extension=${name}`).join("\n")}
upload_max_filesize=64M
post_max_size=64M
display_errors=Off
sendmail_path=/bin/true
`;

/** The last two keep WordPress from sending requests of its own. */
const CONFIG = `<?php
define('DB_HOST', 'db');
define('DB_PASSWORD', '');
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
`;

/** Like the official image, it first shuts a new database down, because InnoDB cannot recover before its first flush. */
const START_MARIADB = `#!/bin/sh
mkdir -p /data/wordpress
[ -e /data/ibdata1 ] || /usr/sbin/mariadbd --user=root --datadir=/data --bootstrap </dev/null || exit
exec /usr/sbin/mariadbd --user=root --datadir=/data --socket=/tmp/db.sock --skip-grant-tables --skip-name-resolve
`;

interface Layout {
  readonly documentRoot: string;
  readonly contentDir: string;
  /** Further paths to copy from Debian's packages. */
  readonly packaged: readonly string[];
}

function apacheFiles({ contentDir, documentRoot, packaged }: Layout): readonly TarMember[] {
  const start = `#!/bin/sh
mkdir -p ${contentDir}/uploads
chown www-data ${contentDir}/uploads
exec /usr/sbin/apache2 -DFOREGROUND
`;
  return [
    ...programFiles(unpackedDir("wordpress"), [
      ...["usr/sbin/apache2", PHP, "etc/mime.types", "usr/share/zoneinfo"],
      ...packaged,
      ...MODULES.map((name) => `usr/lib/apache2/modules/mod_${name}.so`),
      ...EXTENSIONS.map((name) => `usr/lib/php/20220829/${name}.so`),
    ]),
    ...accountFiles({ user: "www-data", home: "/" }),
    file("etc/apache2/apache2.conf", `${APACHE}DocumentRoot ${documentRoot}\nAlias /wp-content ${contentDir}\n`),
    file("etc/php/8.2/apache2/php.ini", PHP_INI),
    file("bin/start", start),
  ];
}

export function wordpressImage(): readonly TarMember[] {
  const packaged = [WORDPRESS, "usr/share/javascript", CONTENT];
  return [
    ...apacheFiles({ documentRoot: `/${WORDPRESS}`, contentDir: `/${CONTENT}`, packaged }),
    file("etc/wordpress/config-default.php", CONFIG),
  ];
}

/** Serves the WordPress that is mounted at /var/www/html. */
export function apacheImage(): readonly TarMember[] {
  return apacheFiles({ documentRoot: "/var/www/html", contentDir: "/var/www/html/wp-content", packaged: [] });
}

/** Copies WordPress and its theme into `dir`, with a configuration that finds everything there. */
export function copyWordpress(dir: string): void {
  cpSync(join(unpackedDir("wordpress"), WORDPRESS), dir, { recursive: true, verbatimSymlinks: true });
  const config = `${CONFIG}define('DB_NAME', 'wordpress');
define('DB_USER', 'wordpress');
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
`;
  writeFileSync(join(dir, "wp-config.php"), config);
}

export function mariadbImage(): readonly TarMember[] {
  return [
    ...programFiles(unpackedDir("mariadb"), ["usr/sbin/mariadbd", "usr/share/mysql"]),
    file("bin/start", START_MARIADB),
  ];
}
