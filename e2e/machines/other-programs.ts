/** Scripts that set up other software beside Enxame. They run as root, and the software also starts after a reboot. */

/** Installs Debian's docker.io from packages that set-up downloaded. */
export const installDockerIo = 'dpkg -i /opt/docker.io/*.deb > /dev/null';

/** Starts dockerd with one container that has `--restart always`. Needs /root/demo.tar. */
export const dockerd = `
  command -v dockerd > /dev/null || ${installDockerIo}
  systemctl enable -q --now docker.socket docker.service
  docker load -q -i /root/demo.tar
  docker run -d --name old --restart always -p 9000:8080 enxame/demo:1
`;

/** A DNS resolver that listens only on the machine's loopback. It is the only resolver that knows `nas.lan`. */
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

/** Configures systemd-networkd with a single file that matches every Ethernet card, as cloud images do. */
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
