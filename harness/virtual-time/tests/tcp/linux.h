// Three machines on one Ethernet, made of Linux's own TCP. Each is a network namespace with a TAP device. A thread is the
// switch between them, so a cut drops packets on the wire, and their sender is not told.

#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/if_ether.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>

// A host gets another machine after each power failure.
#define MACHINES_MAX 16

static struct machine { int host, namespace, tap; } machines[MACHINES_MAX];
static int machine_count;
static struct machine *_Atomic running[HOSTS + 1];

static void write_file(const char *path, const char *text) {
    int file = open(path, O_WRONLY);
    assert(file >= 0 ? write(file, text, strlen(text)) > 0 && !close(file) : errno == ENOENT);
}

static void add_machine(int host) {
    assert(machine_count < MACHINES_MAX && !unshare(CLONE_NEWNET));
    struct machine *machine = &machines[machine_count++];
    *machine = (struct machine){host, open("/proc/thread-self/ns/net", O_RDONLY), open("/dev/net/tun", O_RDWR | O_NONBLOCK)};

    int control = socket(AF_INET, SOCK_DGRAM, 0);
    struct ifreq device = {.ifr_name = "eth0", .ifr_flags = IFF_TAP | IFF_NO_PI};
    assert(!ioctl(machine->tap, TUNSETIFF, &device));
    device.ifr_hwaddr = (struct sockaddr){ARPHRD_ETHER, {2, 0, 0, 0, 0, host}};
    assert(!ioctl(control, SIOCSIFHWADDR, &device));
    memcpy(&device.ifr_addr, address_of(host), sizeof device.ifr_addr);
    assert(!ioctl(control, SIOCSIFADDR, &device));
    device.ifr_flags = IFF_UP;
    assert(!ioctl(control, SIOCSIFFLAGS, &device));

    // A machine tells itself by ICMP that another is unreachable.
    strcpy(device.ifr_name, "lo");
    assert(!ioctl(control, SIOCSIFFLAGS, &device) && !close(control));

    // As in Linux 5.15, which a world claims to be.
    write_file("/proc/sys/net/ipv4/tcp_syn_linear_timeouts", "0");
    write_file("/proc/sys/net/ipv4/tcp_congestion_control", "reno");
}

static void forward(struct machine *from, const unsigned char *frame, size_t length) {
    const struct ether_header *header = (const void *)frame;
    int type = ntohs(header->ether_type);
    if (type != ETHERTYPE_ARP && type != ETHERTYPE_IP) return;

    // As in a cloud, a machine gets only the ARP requests for its own address.
    int host = type == ETHERTYPE_ARP ? ((struct ether_arp *)(header + 1))->arp_tpa[3] : header->ether_dhost[5];
    struct machine *to = host <= HOSTS ? running[host] : NULL;
    if (to && (type == ETHERTYPE_ARP || !is_cut[from->host][host])) assert(write(to->tap, frame, length) > 0);
}

static void *run_switch(void *unused) {
    struct pollfd taps[MACHINES_MAX];
    for (int index = 0; index < machine_count; index++) taps[index] = (struct pollfd){machines[index].tap, POLLIN};

    for (unsigned char frame[2048];;) {
        poll(taps, machine_count, -1);
        for (struct machine *from = machines; from < machines + machine_count; from++)
            for (ssize_t length; (length = read(from->tap, frame, sizeof frame)) > 0;)
                if (running[from->host] == from) forward(from, frame, length);
    }
}

// Creating a machine takes too long to be done between two steps.
static void linux_start(const char *script) {
    setpriority(PRIO_PROCESS, 0, -20);
    assert(!geteuid() || !unshare(CLONE_NEWUSER));
    for (int host = 1; host <= HOSTS; host++) add_machine(host), running[host] = &machines[host - 1];
    for (const char *step = script; (step = strstr(step, "off ")); step++) add_machine(atoi(step + 4));

    pthread_t thread;
    assert(!pthread_create(&thread, NULL, run_switch, NULL));
}

static struct machine *machine_of(int host) {
    struct machine *machine = machines;
    while (machine->host != host || machine->namespace < 0) machine++;
    return machine;
}

static void linux_enter(int host) {
    running[host] = machine_of(host);
    assert(!setns(running[host]->namespace, CLONE_NEWNET));
}

static void linux_power_off(int host) {
    machine_of(host)->namespace = -1;
    running[host] = NULL;
}
