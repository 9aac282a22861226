// Linux's NFS server and Samba in a Debian 13 VM. Each export is a directory in /srv.

import type { Machine } from "./machine.ts";

export const SERVER_NAME = "nas";
/** Of the Samba user "app". */
export const PASSWORD = "test,password";

const START = `set -e
useradd --uid 1000 app
cd /srv
mkdir trusted closed
mkdir -m 777 open
install -d -o app -m 700 private share

echo '/srv/trusted *(rw,no_subtree_check,no_root_squash)' > /etc/exports
for name in closed open private; do echo "/srv/$name *(rw,no_subtree_check,root_squash)"; done >> /etc/exports
printf '[nfsd]\\ngrace-time=10\\nlease-time=10\\n' >> /etc/nfs.conf

printf '[global]\\nload printers = no\\n[share]\\npath = /srv/share\\nread only = no\\n' > /etc/samba/smb.conf
printf '%s\\n' ${PASSWORD} ${PASSWORD} | smbpasswd -s -a app
systemctl start rpcbind nfs-server smbd`;

export async function startFileServers(machine: Machine): Promise<void> {
  await machine.must(START);
}
