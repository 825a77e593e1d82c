#!/usr/bin/perl
# The only program of the self-test's guests: guest.pl [COMMAND ARGUMENT...]. Without a command it is an init.
# The image has no Perl modules, not even strict, which a unit test applies instead.

# Linux's constants, which are the same on x86-64 and arm64.
my ($AF_INET, $SOCK_STREAM, $SOCK_DGRAM) = (2, 1, 2);
my ($O_WRONLY, $O_CREAT, $O_SYNC) = (01, 0100, 04010000);

my $ECHO_PORT = 7007;
my $ATTEMPT_SECONDS = 8;

sub packed_ip { return pack 'C4', split /\./, $_[0] }

sub socket_address {
    my ($ip, $port) = @_;
    return pack 'S n a4 x8', $AF_INET, $port, packed_ip($ip);
}

sub dial {
    my ($type, $ip, $port) = @_;
    socket(my $socket, $AF_INET, $type, 0) or die "socket: $!\n";
    connect($socket, socket_address($ip, $port)) or die "connect to $ip:$port: $!\n";
    return $socket;
}

sub write_all {
    my ($handle, $data) = @_;
    while (length $data) {
        my $written = syswrite($handle, $data) or die "write: $!\n";
        substr($data, 0, $written, '');
    }
}

sub read_all {
    my ($handle) = @_;
    local $/;
    return scalar <$handle>;
}

# Fails with a message if the next step hangs. The caller on the host repeats the command.
sub on_timeout {
    my ($message) = @_;
    $SIG{ALRM} = sub { die "$message\n" };
    alarm $ATTEMPT_SECONDS;
}

# Returns the body and the header of a successful response. HTTP/1.0 has no chunked encoding.
sub http {
    my ($method, $url, $body, @headers) = @_;
    my ($ip, $port, $path) = $url =~ m{^http://([\d.]+)(?::(\d+))?(/.*)} or die "unexpected URL $url\n";
    my $socket = dial($SOCK_STREAM, $ip, $port || 80);
    push @headers, "Host: $ip", 'Content-Length: ' . length $body;
    write_all($socket, join "\r\n", "$method $path HTTP/1.0", @headers, '', $body);
    my ($header, $content) = split /\r\n\r\n/, read_all($socket), 2;
    $header =~ m{^HTTP/\S+ 2} or die "$method $url: $header\n";
    return ($content, $header);
}

# Echoes what other guests send, until the instance is stopped.
sub init {
    $SIG{TERM} = sub { exit 0 };
    $SIG{CHLD} = 'IGNORE';
    socket(my $listener, $AF_INET, $SOCK_STREAM, 0) or die "socket: $!\n";
    bind($listener, socket_address('0.0.0.0', $ECHO_PORT)) or die "bind: $!\n";
    listen($listener, 128) or die "listen: $!\n";
    write_all(\*STDOUT, "selftest: ready\n");
    while (1) {
        accept(my $peer, $listener) or next;
        next if fork() // 1;
        write_all($peer, read_all($peer));
        exit 0;
    }
}

sub exchange {
    my ($ip) = @_;
    on_timeout("no response from the guest $ip");
    my $socket = dial($SOCK_STREAM, $ip, $ECHO_PORT);
    on_timeout("small packets reach the guest $ip, but large ones do not: the MTU is probably too high");
    my $data = pack 'N*', 1 .. 16384;
    write_all($socket, $data);
    shutdown $socket, 1;
    read_all($socket) eq $data or die "the guest $ip returned other data than it was sent\n";
}

sub metadata {
    my ($instance) = @_;
    on_timeout('no response from the metadata service');
    my $service = 'http://169.254.169.254/latest';
    my ($token) = http('PUT', "$service/api/token", '', 'X-aws-ec2-metadata-token-ttl-seconds: 60');
    my ($id) = http('GET', "$service/meta-data/instance-id", '', "X-aws-ec2-metadata-token: $token");
    $id eq $instance or die "the metadata service describes $id instead of $instance\n";
}

sub resolve {
    my ($server, $name, $ip) = @_;
    on_timeout("no response from the VPC's resolver");
    my $socket = dial($SOCK_DGRAM, $server, 53);
    my $header = pack 'n6', 1, 0x100, 1, 0, 0, 0;    # one question, recursion desired
    my $question = pack('(C/a)*', split /\./, $name) . pack('x n n', 1, 1);    # type A, class IN
    write_all($socket, $header . $question);
    sysread($socket, my $response, 512) or die "resolve $name: $!\n";
    index($response, pack 'n/a', packed_ip($ip)) >= 0 or die "$name does not resolve to $ip\n";
}

# A system container gets a volume as a mounted file system, and a virtual machine as a disk.
sub volume_path {
    my ($device) = @_;
    return "/mnt/$device/data" if -d "/mnt/$device" && (stat _)[0] != (stat '/')[0];
    return "/dev/$device" if -b "/dev/$device";
    die "the guest has no volume $device\n";
}

sub volume_data { return $_[0] x 16384 }

sub write_volume {
    my ($device, $pattern) = @_;
    my $path = volume_path($device);
    sysopen(my $file, $path, $O_WRONLY | $O_CREAT | $O_SYNC) or die "open $path: $!\n";
    write_all($file, volume_data($pattern));
    close $file or die "close $path: $!\n";
}

sub read_volume {
    my ($device, $pattern) = @_;
    my $path = volume_path($device);
    my $expected = volume_data($pattern);
    open(my $file, '<', $path) or die "open $path: $!\n";
    defined read($file, my $data, length $expected) or die "read $path: $!\n";
    $data eq $expected or die "$path has other data than was written\n";
}

# A Lambda runtime that responds with its event in lower case, by way of its ephemeral storage.
sub function {
    my $api = "http://$ENV{AWS_LAMBDA_RUNTIME_API}/2018-06-01/runtime/invocation";
    while (1) {
        my ($event, $header) = http('GET', "$api/next", '');
        my ($id) = $header =~ /^Lambda-Runtime-Aws-Request-Id: (\S+)/mi;
        open(my $file, '+>', '/tmp/event') or die "open /tmp/event: $!\n";
        write_all($file, lc $event);
        seek $file, 0, 0;
        http('POST', "$api/$id/response", read_all($file));
    }
}

sub task {
    my ($exit_code) = @_;
    http('GET', "$ENV{ECS_CONTAINER_METADATA_URI_V4}/task", '');
    exit $exit_code;
}

my %commands = (
    init     => \&init,
    exchange => \&exchange,
    metadata => \&metadata,
    resolve  => \&resolve,
    write    => \&write_volume,
    read     => \&read_volume,
    function => \&function,
    task     => \&task,
);
my $command = $commands{ shift // 'init' } or die "unknown command\n";
$command->(@ARGV);
