package kafkarecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxBrokers limits the listeners.
const maxBrokers = 1024

// listener stands for one address of a broker.
type listener struct {
	net.Listener
	broker string
}

func (l *listener) port() int { return l.Addr().(*net.TCPAddr).Port }

// isAt reports whether an address is that of the listener itself.
func (l *listener) isAt(address string) bool {
	if _, port, _ := net.SplitHostPort(address); port != strconv.Itoa(l.port()) {
		return false
	}
	named, err := net.ResolveTCPAddr("tcp", address)
	own := l.Addr().(*net.TCPAddr).IP
	return err == nil && (named.IP.Equal(own) || own.IsUnspecified() && named.IP.IsLoopback())
}

// isSameAddress reports whether two spellings have one port, and an IP address in common.
func isSameAddress(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	if portA != portB {
		return false
	}
	ofA, _ := net.LookupIP(hostA) // a name that cannot be resolved equals no other
	ofB, _ := net.LookupIP(hostB)
	return slices.ContainsFunc(ofA, func(ip net.IP) bool { return slices.ContainsFunc(ofB, ip.Equal) })
}

// namedHost returns the host of Options.Listen, or "" if that stands for all addresses.
func (r *Recorder) namedHost() string {
	host, _, _ := net.SplitHostPort(r.options.Listen)
	if net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return host
}

// listeners holds one listener for each address that the user or a broker has named.
type listeners struct {
	all []*listener
	// byBroker finds them by each spelling of a broker's address.
	byBroker map[string]*listener
	// stopped is set when even the recorder's own client may not connect.
	stopped bool
}

func (r *Recorder) listenForBootstrap() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byBroker = map[string]*listener{}
	for _, broker := range r.options.Bootstrap {
		l, err := r.listenerFor(broker)
		if err != nil {
			return err
		}
		if l.isAt(broker) {
			return fmt.Errorf("%s is the recorder's own address, and cannot also be a broker's", broker)
		}
		host, _, _ := net.SplitHostPort(l.Addr().String())
		r.addresses = append(r.addresses, net.JoinHostPort(cmp.Or(r.namedHost(), host), strconv.Itoa(l.port())))
	}
	return nil
}

// listenerFor returns the listener that stands for a broker. A broker may also advertise a listener, so that no client
// can bypass it.
func (r *Recorder) listenerFor(broker string) (*listener, error) {
	if l := r.byBroker[broker]; l != nil {
		return l, nil
	} else if len(r.byBroker) >= maxBrokers {
		return nil, fmt.Errorf("the cluster names more than the limit of %d brokers", maxBrokers)
	}
	if i := slices.IndexFunc(r.all, func(l *listener) bool { return l.isAt(broker) || isSameAddress(l.broker, broker) }); i >= 0 {
		r.byBroker[broker] = r.all[i]
		return r.all[i], nil
	}
	address := r.options.Listen
	if len(r.all) > 0 {
		host, _, _ := net.SplitHostPort(address)
		address = net.JoinHostPort(host, "0")
	}
	socket, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	l := &listener{socket, broker}
	r.all, r.byBroker[broker] = append(r.all, l), l
	if r.history != nil && !r.closed {
		r.running.Go(func() { r.accept(l) })
	}
	return l, nil
}

func (r *Recorder) acceptClients() {
	for _, l := range r.all {
		r.running.Go(func() { r.accept(l) })
	}
}

func (r *Recorder) accept(l *listener) {
	for {
		client, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // such as a lack of file descriptors, which may pass
			r.report(err)
			time.Sleep(retryPause)
		default:
			r.serve(client, l.broker, false)
		}
	}
}

func (r *Recorder) closeListeners() {
	for _, l := range r.all {
		l.Close()
	}
}

// dialOwn connects the recorder's own client to the broker of a listener. It needs no socket, so it also works after
// the listeners are closed.
func (r *Recorder) dialOwn(_ context.Context, _, address string) (net.Conn, error) {
	_, port, _ := net.SplitHostPort(address)
	r.mu.Lock()
	all := r.all
	r.mu.Unlock()
	for _, l := range slices.Backward(all) {
		if strconv.Itoa(l.port()) == port {
			near, far := net.Pipe()
			r.serve(far, l.broker, true)
			return near, nil
		}
	}
	return nil, fmt.Errorf("no broker has the address %s", address)
}

// endpoint refers to the address of a broker in a reply.
type endpoint struct {
	host *string
	port *int32
}

// endpointsOf returns the brokers' addresses in a reply. Those of controllers are not included.
func endpointsOf(resp kmsg.Response) (all []endpoint) {
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for i := range resp.Brokers {
			all = append(all, endpoint{&resp.Brokers[i].Host, &resp.Brokers[i].Port})
		}
	case *kmsg.FindCoordinatorResponse:
		all = append(all, endpoint{&resp.Host, &resp.Port})
		for i := range resp.Coordinators {
			all = append(all, endpoint{&resp.Coordinators[i].Host, &resp.Coordinators[i].Port})
		}
	case *kmsg.DescribeClusterResponse:
		const ofControllers = 2
		for i := 0; i < len(resp.Brokers) && resp.EndpointType != ofControllers; i++ {
			all = append(all, endpoint{&resp.Brokers[i].Host, &resp.Brokers[i].Port})
		}
	case *kmsg.ProduceResponse:
		for i := range resp.Brokers {
			all = append(all, endpoint{&resp.Brokers[i].Host, &resp.Brokers[i].Port})
		}
	case *kmsg.FetchResponse:
		for i := range resp.Brokers {
			all = append(all, endpoint{&resp.Brokers[i].Host, &resp.Brokers[i].Port})
		}
	case *kmsg.ShareFetchResponse:
		for i := range resp.NodeEndpoints {
			all = append(all, endpoint{&resp.NodeEndpoints[i].Host, &resp.NodeEndpoints[i].Port})
		}
	case *kmsg.ShareAcknowledgeResponse:
		for i := range resp.NodeEndpoints {
			all = append(all, endpoint{&resp.NodeEndpoints[i].Host, &resp.NodeEndpoints[i].Port})
		}
	}
	return slices.DeleteFunc(all, func(e endpoint) bool { return *e.host == "" || *e.port <= 0 }) // as in an error
}

// redirect replaces the brokers' addresses in a reply with those of their listeners, and reports whether it has any.
func (c *connection) redirect(resp kmsg.Response) (changed bool, err error) {
	endpoints := endpointsOf(resp)
	if len(endpoints) == 0 {
		return false, nil
	}
	host := "127.0.0.1"
	if reached, ok := c.client.LocalAddr().(*net.TCPAddr); ok {
		host = reached.IP.String()
	}
	host = cmp.Or(c.namedHost(), host)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range endpoints {
		l, err := c.listenerFor(net.JoinHostPort(*e.host, strconv.Itoa(int(*e.port))))
		if err != nil {
			return false, err
		}
		*e.host, *e.port = host, int32(l.port())
	}
	return true, nil
}
