/*
 * Makes a host: a network namespace without a name, whose only way out is a TUN device. It has no default route.
 * Prints the descriptor of the device, and ends when its input does. The namespace lasts while a process uses it.
 * Usage: host IPV4_ADDRESS
 */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEVICE "wire"
/* So that only the wire drops packets, even if a busy machine reads them late. */
#define QUEUE_PACKETS 10000

static int must(int result, const char *what) {
    if (result < 0) {
        perror(what);
        exit(1);
    }
    return result;
}

static void set_address(int control, unsigned long which, const char *text) {
    struct ifreq request = {.ifr_name = DEVICE};
    struct sockaddr_in *address = (struct sockaddr_in *)&request.ifr_addr;
    address->sin_family = AF_INET;
    address->sin_addr.s_addr = inet_addr(text);
    must(ioctl(control, which, &request), text);
}

int main(int argc, char **argv) {
    if (argc != 2) {
        fprintf(stderr, "usage: host IPV4_ADDRESS\n");
        return 2;
    }
    must(unshare(CLONE_NEWNET), "a network namespace, which needs root");
    int device = must(open("/dev/net/tun", O_RDWR | O_NONBLOCK), "/dev/net/tun");
    struct ifreq tun = {.ifr_name = DEVICE, .ifr_flags = IFF_TUN | IFF_NO_PI};
    must(ioctl(device, TUNSETIFF, &tun), "a TUN device");

    int control = must(socket(AF_INET, SOCK_DGRAM, 0), "a socket");
    set_address(control, SIOCSIFADDR, argv[1]);
    set_address(control, SIOCSIFNETMASK, "255.255.255.0");
    struct ifreq queue = {.ifr_name = DEVICE, .ifr_qlen = QUEUE_PACKETS};
    must(ioctl(control, SIOCSIFTXQLEN, &queue), "the queue of the device");
    struct ifreq wire = {.ifr_name = DEVICE, .ifr_flags = IFF_UP};
    must(ioctl(control, SIOCSIFFLAGS, &wire), DEVICE);
    struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    must(ioctl(control, SIOCSIFFLAGS, &loopback), "lo");

    /* Every kernel has Reno. It slows down after a loss, as does CUBIC, the usual default; BBR does not. */
    const char *setting = "/proc/sys/net/ipv4/tcp_congestion_control";
    must(write(must(open(setting, O_WRONLY), setting), "reno", 4), setting);

    printf("%d\n", device);
    fflush(stdout);
    while (getchar() != EOF) {
    }
    return 0;
}
