/** What people run beside Enxame: scripts for root, by which a machine has each of them from then on, also after its next start. */

/** Installs Debian's docker.io from packages that set-up downloaded. */
export const installDockerIo = 'dpkg -i /opt/docker.io/*.deb > /dev/null';

/** With a container of its own, as `docker run --restart always` leaves one. Needs /root/demo.tar. */
export const dockerd = `
  command -v dockerd > /dev/null || ${installDockerIo}
  systemctl enable -q --now docker.socket docker.service
  docker load -q -i /root/demo.tar
  docker run -d --name old --restart always -p 9000:8080 enxame/demo:1
`;

/** Asked by the machine itself alone, and the only one that knows `nas.lan`. */
export const resolver = `
  cat >/etc/systemd/system/dnsmasq.service <<'END'
[Unit]
Before=network.target
[Service]
ExecStart=/usr/sbin/dnsmasq --keep-in-foreground --listen-address=127.0.0.1 --bind-interfaces --no-resolv --local=/lan/ --host-record=nas.lan,10.0.0.2
[Install]
WantedBy=multi-user.target
END
  echo 'nameserver 127.0.0.1' >/etc/resolv.conf
  systemctl enable -q --now dnsmasq
`;

/** With one file for every Ethernet card, as images of clouds have it. */
export function networkd(address: string, gateway: string): string {
  return `
  cat >/etc/systemd/network/20-lan.network <<'END'
[Match]
Name=e*
[Network]
Address=${address}/24
Gateway=${gateway}
IPv6AcceptRA=no
END
  systemctl enable -q --now systemd-networkd
`;
}
